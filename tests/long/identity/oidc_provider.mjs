// A real OpenID provider for company_login_test.py: node oidc_provider.mjs MODULES PORT REDIRECT_URI
import { createRequire } from 'node:module'
import process from 'node:process'

const [modules, port, redirect] = process.argv.slice(2)
const { default: Provider } = await import(createRequire(modules + '/').resolve('oidc-provider'))

new Provider(`http://127.0.0.1:${port}`, {
    clients: [{ client_id: 'ringstack', client_secret: 'secret', redirect_uris: [redirect] }],
    claims: { openid: ['sub'], profile: ['preferred_username', 'groups'], email: ['email'] },
    features: { introspection: { enabled: true } },
    pkce: { required: () => false }, // The OpenStack client sends no verifier.
    findAccount: (_, sub) => ({
        accountId: sub,
        claims: () => ({ sub, preferred_username: sub, groups: sub === 'ann' ? ['developers'] : [] }),
    }),
}).listen(Number(port), '127.0.0.1')
