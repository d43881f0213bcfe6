// account/credentials.tsx - a user's S3 keys and application credentials on the current project.
import { type Key, listOwnKeys, ownKeysPath } from '../access/key-list'
import { keyActions, keyColumns, titleOf } from '../access/keys'
import { nameField, titled } from '../admin/identity'
import { call, get } from '../api/client'
import type { ApplicationCredential, Ec2Credential, NewApplicationCredential } from '../api/identity'
import { when } from '../base/format'
import { useLive } from '../base/live'
import { saveText } from '../base/save'
import { mayChange, session } from '../base/session'
import { t } from '../base/words'
import { KeySettings } from '../objects/key-settings'
import { ask, tell } from '../ui/dialog'
import { List } from '../ui/list'
import { perform, Trouble } from '../ui/notices'
import { Button, Copy, Facts } from '../ui/parts'
import type { Action } from '../ui/table'
import { Authority } from './authority'
import { connection, s3Environment, saveCloudsYaml, saveOpenrc } from './files'

const credentialsPath = (): string => `/users/${session.value!.user.id}/application_credentials`
const projectId = (): string => session.value!.project!.id

async function showKey(key: Ec2Credential) {
    const to = await connection()
    tell(
        t('account.s3Key'),
        <>
            <KeySettings access={key.access} secret={key.secret} />
            <p>
                <Button
                    action="@s3keys.download"
                    word="account.downloadS3"
                    icon="down"
                    onClick={() => saveText('s3.env', s3Environment(to, key))}
                />
            </p>
        </>,
    )
}

async function fetchKey(method: string, path: string, body?: object) {
    await showKey((await call<{ credential: Ec2Credential }>('identity', method, path, body)).credential)
}

export function S3Keys() {
    const live = useLive('s3 keys', listOwnKeys)
    const show: Action<Key> = {
        id: '@s3keys.show',
        word: 'account.showSecret',
        go: key => perform(() => fetchKey('GET', ownKeysPath(key.id))),
    }
    const create = () => perform(() => fetchKey('POST', ownKeysPath(), { tenant_id: projectId() }))
    return (
        <>
            <Trouble error={live.error} />
            <List
                word="account.s3Keys"
                rows={live.data}
                id={key => key.id}
                title={titleOf}
                actions={[show, ...keyActions()]}
                empty="account.noS3Keys"
                columns={keyColumns}
            >
                {mayChange() && (
                    <Button action="@s3keys.create" word="account.createS3Key" icon="launch" onClick={create} />
                )}
            </List>
        </>
    )
}

function showCredential(credential: NewApplicationCredential) {
    tell(
        titled('account.credential', credential.name),
        <div class="secrets">
            <p class="caution">{t('account.shownOnce')}</p>
            <Facts
                facts={[
                    ['id', <Copy text={credential.id} />],
                    ['account.secret', <Copy text={credential.secret} />],
                ]}
            />
            <p class="buttons">
                <Button
                    action="@credentials.openrc"
                    word="account.openrc"
                    icon="down"
                    onClick={() => perform(() => saveOpenrc(credential))}
                />
                <Button
                    action="@credentials.yaml"
                    word="account.cloudsYaml"
                    icon="down"
                    onClick={() => perform(() => saveCloudsYaml(credential))}
                />
            </p>
            <Authority service="auth" />
        </div>,
    )
}

function askCredential() {
    const { roles } = session.value!
    ask({
        title: t('account.createCredential'),
        button: 'create',
        fields: [
            nameField(),
            {
                name: 'roles',
                word: 'admin.roles',
                kind: 'checks',
                options: roles.map(role => ({ value: role, text: role })),
                required: true,
                initial: roles.includes('member') ? ['member', 'reader'].filter(role => roles.includes(role)) : roles,
            },
            { name: 'expires', word: 'account.lastDay', hint: 'account.lastDayHint', kind: 'date' },
            { name: 'unrestricted', word: 'account.unrestricted', hint: 'account.unrestrictedHint', kind: 'check' },
        ],
        submit: async ({ name, roles: chosen, expires, unrestricted }) => {
            const body = {
                name,
                unrestricted,
                roles: chosen.map((role: string) => ({ name: role })),
                expires_at: expires ? new Date(expires + 'T23:59:59').toISOString() : undefined,
            }
            showCredential(
                (
                    await call<{ application_credential: NewApplicationCredential }>(
                        'identity',
                        'POST',
                        credentialsPath(),
                        { application_credential: body },
                    )
                ).application_credential,
            )
        },
    })
}

export function ApplicationCredentials() {
    const live = useLive('application credentials', async signal =>
        (
            await get<{ application_credentials: ApplicationCredential[] }>('identity', credentialsPath(), signal)
        ).application_credentials.filter(one => one.project_id === projectId()),
    )
    const deletion: Action<ApplicationCredential> = {
        id: '@credentials.delete',
        word: 'delete',
        sure: true,
        run: one => call('identity', 'DELETE', `${credentialsPath()}/${one.id}`),
    }
    return (
        <>
            <Trouble error={live.error} />
            <List
                word="account.credentials"
                rows={live.data}
                id={one => one.id}
                title={one => one.name}
                actions={[deletion]}
                empty="account.noCredentials"
                columns={[
                    { word: 'name', value: one => one.name, wide: true },
                    { word: 'admin.roles', value: one => one.roles.map(role => role.name).join(', '), minor: true },
                    { word: 'account.expires', value: one => when(one.expires_at) || t('account.never') },
                ]}
            >
                <Button
                    action="@credentials.create"
                    word="account.createCredential"
                    icon="launch"
                    onClick={askCredential}
                />
            </List>
        </>
    )
}
