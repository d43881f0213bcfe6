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

export const createKey = async (name: string, publicKey?: string): Promise<Json> =>
    (await call('compute', 'POST', '/os-keypairs', { keypair: { name, type: 'ssh', ...publicKey && { public_key: publicKey } } })).keypair
export const savePrivateKey = (key: Json) => key.private_key && saveText(key.name + '.pem', key.private_key)
export const removeKey = (key: Json): Promise<Json> => call('compute', 'DELETE', '/os-keypairs/' + encodeURIComponent(key.name))

const newKey = (): Form => ({
    fields: [{ name: 'name', word: 'name', required: true, pattern: '[\\w \\-]+', hint: 'keyNameHint' }, { name: 'key', word: 'publicKey', kind: 'area', hint: 'publicKeyHint' }],
    submit: ({ name, key }) => createKey(name, key.trim()).then(savePrivateKey),
})
const actions: Action<Json>[] = [{ id: '@keys.delete', word: 'delete', sure: true, run: removeKey }]

export function KeyPairs() {
    return <>
        <Head title={t('keyPairs')}><Create action="@keys.create" word="createKeyPair" form={newKey} /></Head>
        <Table name="keypairs" live={useLive('keypairs', listKeys)} id={k => k.name} title={k => k.name} empty="noKeyPairs" actions={changing(actions)} columns={[
            { word: 'name', value: k => k.name, wide: true }, { word: 'type', value: k => k.type },
            { word: 'fingerprint', value: k => k.fingerprint, show: k => <code>{k.fingerprint}</code>, minor: true },
        ]} />
    </>
}
