// account/files.ts - settings for command-line clients: openrc, clouds.yaml and S3's environment.
import { call } from '../api/client'
import type { Ec2Credential, Endpoint, ProjectToken } from '../api/identity'
import { saveText, shellQuote } from '../base/save'
import { session } from '../base/session'

// What clients need to know of this cloud and this session.
export interface Connection extends Pick<ProjectToken, 'user' | 'project'> {
    authUrl: string
    s3Url: string
    region: string
    authCa?: Ca
    s3Ca?: Ca
}
// The cloud's own CA.
interface Ca {
    file: string
    pem: string
}
export interface Secret {
    id: string
    secret: string
}

// Undefined: a client of this URL needs none.
async function caOf(url: string): Promise<Ca | undefined> {
    if (!url.startsWith('https:')) return undefined
    const host = new URL(url).hostname.replace(/[[\]]/g, '')
    const answer = await fetch('/ca.pem?host=' + encodeURIComponent(host))
    if (answer.status !== 200) return undefined
    return { file: `ca-${host.replace(/[^\w.-]/g, '-')}.pem`, pem: await answer.text() }
}

export async function connection(): Promise<Connection> {
    const { token } = await call<{ token: ProjectToken }>('identity', 'GET', '/auth/tokens', undefined, {
        headers: { 'X-Subject-Token': session.value!.token },
    })
    const endpoint = (type: string): Endpoint | undefined =>
        token.catalog.find(s => s.type === type)?.endpoints.find(e => e.interface === 'public')
    const identity = endpoint('identity')!
    const s3Url = endpoint('s3')?.url ?? ''
    const [authCa, s3Ca] = await Promise.all([caOf(identity.url), caOf(s3Url)])
    return {
        authUrl: identity.url,
        s3Url,
        authCa,
        s3Ca,
        region: identity.region_id,
        user: token.user,
        project: token.project,
    }
}

function authOf(
    { authUrl, user, project }: Connection,
    credential?: Secret,
): [type: string, auth: Record<string, string>] {
    if (credential)
        return [
            'v3applicationcredential',
            {
                auth_url: authUrl,
                application_credential_id: credential.id,
                application_credential_secret: credential.secret,
            },
        ]
    return [
        'password',
        {
            auth_url: authUrl,
            username: user.name,
            user_domain_name: user.domain.name,
            project_name: project.name,
            project_domain_name: project.domain.name,
        },
    ]
}

const exports = (values: Record<string, string>): string =>
    Object.entries(values)
        .map(([name, value]) => `export ${name}=${shellQuote(value)}\n`)
        .join('')

const CA_FOLDER = '.config/ringstack'

// Saves the CA on the client's machine, and names it.
const trust = (variable: string, ca?: Ca): string =>
    ca
        ? `export ${variable}="$HOME/${CA_FOLDER}/${ca.file}"\nmkdir -p "$HOME/${CA_FOLDER}"\n` +
          `grep -qsF ${shellQuote(ca.pem.split('\n')[1])} "$${variable}" || printf %s ${shellQuote(ca.pem)} >"$${variable}"\n`
        : ''

// Those of another openrc would get in the way.
const UNSET =
    'unset OS_CLOUD OS_TOKEN OS_USERNAME OS_USER_ID OS_PASSWORD OS_USER_DOMAIN_NAME OS_USER_DOMAIN_ID OS_PROJECT_NAME OS_PROJECT_ID \\\n' +
    '    OS_PROJECT_DOMAIN_NAME OS_PROJECT_DOMAIN_ID OS_TENANT_NAME OS_TENANT_ID OS_APPLICATION_CREDENTIAL_ID OS_APPLICATION_CREDENTIAL_SECRET\n'
const ASK_PASSWORD =
    'printf \'Password of %s: \' "$OS_USERNAME" >&2\nIFS= read -rs OS_PASSWORD\necho >&2\nexport OS_PASSWORD\n'

export function openrc(to: Connection, credential?: Secret): string {
    const [type, auth] = authOf(to, credential)
    const settings = { auth_type: type, identity_api_version: '3', region_name: to.region, ...auth }
    return (
        '# In bash or zsh:  . ./openrc\n' +
        UNSET +
        exports(
            Object.fromEntries(Object.entries(settings).map(([name, value]) => ['OS_' + name.toUpperCase(), value])),
        ) +
        trust('OS_CACERT', to.authCa) +
        (credential ? '' : ASK_PASSWORD)
    )
}

// A JSON string is a YAML string.
const yamlText = (text: string): string => JSON.stringify(text)

export function cloudsYaml(to: Connection, credential?: Secret): string {
    const [type, auth] = authOf(to, credential)
    return [
        '# Put this in ~/.config/openstack/, and use it with: openstack --os-cloud ringstack',
        'clouds:',
        '  ringstack:',
        `    auth_type: ${type}`,
        '    identity_api_version: 3',
        `    region_name: ${yamlText(to.region)}`,
        ...(to.authCa
            ? [
                  '    # Download this file from the dashboard, and correct the path if you put it elsewhere.',
                  `    cacert: ${yamlText(`~/${CA_FOLDER}/${to.authCa.file}`)}`,
              ]
            : []),
        '    auth:',
        ...Object.entries(auth).map(([name, value]) => `      ${name}: ${yamlText(value)}`),
        '',
    ].join('\n')
}

export const saveOpenrc = async (credential?: Secret) => saveText('openrc', openrc(await connection(), credential))
export const saveCloudsYaml = async (credential?: Secret) =>
    saveText('clouds.yaml', cloudsYaml(await connection(), credential))

// us-east-1 is accepted whichever S3 region the cloud has.
export const s3Environment = (to: Connection, key: Ec2Credential): string =>
    exports({
        AWS_ACCESS_KEY_ID: key.access,
        AWS_SECRET_ACCESS_KEY: key.secret,
        AWS_ENDPOINT_URL: to.s3Url,
        AWS_DEFAULT_REGION: 'us-east-1',
    }) + trust('AWS_CA_BUNDLE', to.s3Ca)
