// account/account.tsx - what every user has: a password, client settings, and credentials for programs.
import { checkedPassword, passwordFields } from '../admin/password'
import { ApiError } from '../base/api'
import { useLive } from '../base/live'
import { changePassword, session } from '../base/session'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { notify, perform, Trouble } from '../ui/notices'
import { Button, Copy, Facts, Head } from '../ui/parts'
import { Authority } from './authority'
import { ApplicationCredentials, S3Keys } from './credentials'
import { saveCloudsYaml, saveOpenrc } from './files'
import { codeField, currentPasswordField, hasSecondFactor, ownUser, passcodeOf, SecondFactor } from './second-factor'

function askPassword(needsCode: boolean) {
    ask({
        title: t('account.changePassword'),
        text: t('account.changeText'),
        button: 'save',
        fields: [currentPasswordField, ...(needsCode ? [codeField] : []), ...passwordFields],
        submit: async values => {
            await changePassword(values.current, checkedPassword(values), passcodeOf(values)).catch(error => {
                throw error instanceof ApiError && error.status === 401
                    ? new ApiError(401, t(needsCode ? 'factor.wrongProof' : 'account.wrongCurrent'), error.request)
                    : error
            })
            notify(t('account.passwordChanged'))
        },
    })
}

export function Account() {
    const { user, project, roles } = session.value!
    const { data: record, error } = useLive('own user', ownUser)
    return (
        <div class="scroll">
            <Head title={t('account.title')}>
                <Button
                    action="@account.password"
                    word="account.changePassword"
                    icon="lock"
                    disabled={!record && !error}
                    onClick={() => askPassword(!!record && hasSecondFactor(record))}
                />
            </Head>
            <section class="card spaced">
                <Facts
                    facts={[
                        ['userName', user.name],
                        ['account.userId', <Copy text={user.id} />],
                        ['admin.roles', roles.join(', ')],
                        ['project', project?.name],
                        ['account.projectId', project && <Copy text={project.id} />],
                    ]}
                />
            </section>
            <Trouble error={error} />
            {record && <SecondFactor user={record} />}
            {project && (
                <>
                    <section class="card spaced">
                        <h2>{t('account.commandLine')}</h2>
                        <p class="note">{t('account.commandLineText')}</p>
                        <p class="buttons">
                            <Button
                                action="@account.openrc"
                                word="account.openrc"
                                icon="down"
                                onClick={() => perform(() => saveOpenrc())}
                            />
                            <Button
                                action="@account.yaml"
                                word="account.cloudsYaml"
                                icon="down"
                                onClick={() => perform(() => saveCloudsYaml())}
                            />
                        </p>
                        <Authority service="auth" />
                    </section>
                    <S3Keys />
                    <ApplicationCredentials />
                </>
            )}
        </div>
    )
}
