// pages/login.tsx - name and password; domain and project for those who need them.
import { useState } from 'preact/hooks'
import { Providers } from '../account/providers'
import { passcodeOf } from '../account/second-factor'
import { ApiError } from '../base/api'
import { farewell, logIn } from '../base/session'
import { useStore } from '../base/store'
import { t } from '../base/words'
import { Choices } from '../ui/choices'
import { Fields, type Field, initialOf } from '../ui/form'
import { Trouble } from '../ui/notices'

const fields: Field[] = [
    { name: 'user', word: 'userName', autocomplete: 'username', required: true },
    { name: 'password', word: 'password', kind: 'password', autocomplete: 'current-password', required: true },
]
const more: Field[] = [
    { name: 'domain', word: 'domain', initial: 'Default', required: true },
    { name: 'project', word: 'project', hint: 'projectHint' },
    { name: 'code', word: 'account.oneTimeCode', hint: 'account.oneTimeCodeHint' },
]

export function LogIn() {
    const [values, setValues] = useState(() => initialOf([...fields, ...more]))
    const [error, setError] = useState<unknown>()
    const [busy, setBusy] = useState(false)
    const why = useStore(farewell)
    const submit = async (event: Event) => {
        event.preventDefault()
        setBusy(true)
        setError(undefined)
        await logIn(values.user, values.password, values.domain, values.project, passcodeOf(values)).catch(error => {
            // The service only says that one has to log in.
            setError(error instanceof ApiError && error.status === 401 ? new ApiError(401, t('wrongPassword'), error.request) : error)
            setBusy(false)
        })
    }
    return <main class="login">
        <form data-action="@login.submit" onSubmit={submit}>
            <h1><img src="/icon.svg" alt="" />Ringstack</h1>
            {why && !error && <p>{why}</p>}
            <Fields fields={fields} values={values} change={setValues} />
            <details><summary>{t('domainAndProject')}</summary><Fields fields={more} values={values} change={setValues} /></details>
            <Trouble error={error} />
            <button class="main" disabled={busy}>{t('logIn')}</button>
            <Providers failed={setError} />
        </form>
        <Choices />
    </main>
}
