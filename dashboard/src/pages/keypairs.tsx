// pages/keypairs.tsx - keys that servers let in over SSH. A private key is made once, given to its owner, and kept nowhere.
import { call, type Json, list } from '../base/api'
import { useLive } from '../base/live'
import { saveText } from '../base/save'
import { t } from '../base/words'
import { Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { changing, Create, type Form } from './resource'

export const listKeys = async (signal?: AbortSignal): Promise<Json[]> =>
    (await list('compute', '/os-keypairs', 'keypairs', signal, 'name')).map((k: Json) => k.keypair)

export async function createKey(name: string, publicKey?: string): Promise<Json> {
    const { keypair } = await call('compute', 'POST', '/os-keypairs', { keypair: { name, type: 'ssh', ...publicKey && { public_key: publicKey.trim() } } })
    if (keypair.private_key) saveText(name + '.pem', keypair.private_key)
    return { name }
}

const newKey = (): Form => ({
    fields: [{ name: 'name', word: 'name', required: true, pattern: '[\\w \\-]+', hint: 'keyNameHint' }, { name: 'key', word: 'publicKey', kind: 'area', hint: 'publicKeyHint' }],
    submit: ({ name, key }) => createKey(name, key),
})
const actions: Action<Json>[] = [{ id: '@keys.delete', word: 'delete', sure: true, run: k => call('compute', 'DELETE', '/os-keypairs/' + encodeURIComponent(k.name)) }]

export function KeyPairs() {
    return <>
        <Head title={t('keyPairs')}><Create action="@keys.create" word="createKeyPair" form={newKey} /></Head>
        <Table name="keypairs" live={useLive('keypairs', listKeys)} id={k => k.name} title={k => k.name} empty="noKeyPairs" actions={changing(actions)} columns={[
            { word: 'name', value: k => k.name, wide: true }, { word: 'type', value: k => k.type },
            { word: 'fingerprint', value: k => k.fingerprint, show: k => <code>{k.fingerprint}</code>, minor: true },
        ]} />
    </>
}
