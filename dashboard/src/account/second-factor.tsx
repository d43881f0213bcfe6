// A user's second factor (TOTP). The cloud learns of a new key only together with a code that proves it.
import { useEffect, useState } from 'preact/hooks'
import { call, get } from '../api/client'
import type { User } from '../api/identity'
import { renewAfter, session } from '../base/session'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import type { Field, Values } from '../ui/form'
import { complain } from '../ui/notices'
import { Button, Copy } from '../ui/parts'

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'
const KEY_LETTERS = 32 // 160 bits.
const QR_PX = 200,
    QR_BORDER = 4

export const currentPasswordField: Field = {
    name: 'current',
    word: 'account.currentPassword',
    kind: 'password',
    autocomplete: 'current-password',
    required: true,
}
export const codeField: Field = { name: 'code', word: 'account.oneTimeCode', required: true }

// Authenticator apps show a code in two groups.
export const passcodeOf = (values: Values): string => String(values.code ?? '').replace(/\s/g, '')
const proofOf = (values: Values) => ({ password: String(values.current), passcode: passcodeOf(values) })

export const ownUser = async (signal?: AbortSignal): Promise<User> =>
    (await get<{ user: User }>('identity', '/users/' + session.value!.user.id, signal)).user

export function hasSecondFactor({ options }: User): boolean {
    const rules = (options?.multi_factor_auth_rules ?? []).filter(
        rule => rule.includes('password') || rule.includes('totp'),
    )
    return (
        options?.multi_factor_auth_enabled !== false && rules.length > 0 && rules.every(rule => rule.includes('totp'))
    )
}

// An admin's help for a user who has lost the device.
export async function resetSecondFactor(user: User) {
    const query = new URLSearchParams({ user_id: user.id, type: 'totp' })
    const { credentials } = await get<{ credentials: { id: string }[] }>('identity', `/credentials?${query}`)
    for (const { id } of credentials) await call('identity', 'DELETE', '/credentials/' + id)
    const options = { multi_factor_auth_enabled: null, multi_factor_auth_rules: null }
    await call('identity', 'PATCH', '/users/' + user.id, { user: { options } })
}

function QrCode({ text }: { text: string }) {
    const [svg, setSvg] = useState('')
    useEffect(() => {
        import('uqr').then(({ renderSVG }) => setSvg(renderSVG(text, { border: QR_BORDER }))).catch(complain)
    }, [text])
    if (!svg) return null
    return (
        <img
            src={'data:image/svg+xml,' + encodeURIComponent(svg)}
            width={QR_PX}
            height={QR_PX}
            alt={t('factor.qrCode')}
        />
    )
}

function askSetUp(user: User) {
    const secret = Array.from(
        crypto.getRandomValues(new Uint8Array(KEY_LETTERS)),
        byte => BASE32[byte % BASE32.length],
    ).join('')
    // In the label, a colon ends the issuer.
    const account = encodeURIComponent(`${user.name}@${location.hostname}`.replaceAll(':', '-'))
    ask({
        title: t('factor.setUp'),
        text: t('factor.setUpText'),
        button: 'save',
        fields: [currentPasswordField, codeField],
        body: () => (
            <>
                <QrCode text={`otpauth://totp/Ringstack:${account}?secret=${secret}&issuer=Ringstack`} />
                <Copy text={secret} block />
                <p class="caution">{t('factor.clients')}</p>
            </>
        ),
        submit: values => renewAfter(`/users/${user.id}/totp`, { totp: { secret, ...proofOf(values) } }),
    })
}

function askRemoval(user: User) {
    ask({
        title: t('factor.remove'),
        text: t('factor.removeText'),
        button: 'factor.remove',
        danger: true,
        fields: [currentPasswordField, codeField],
        submit: values => call('identity', 'POST', `/users/${user.id}/totp/remove`, { totp: proofOf(values) }),
    })
}

export function SecondFactor({ user }: { user: User }) {
    const on = hasSecondFactor(user)
    const ownChoice = user.options?.multi_factor_auth_self_service && !user.options.multi_factor_auth_enabled
    return (
        <section class="card spaced">
            <h2>{t('factor.title')}</h2>
            <p class="note">{t(on ? 'factor.on' : 'factor.off')}</p>
            <p class="buttons">
                {!on && (
                    <Button
                        action="@account.setUpFactor"
                        word="factor.setUp"
                        icon="shield"
                        onClick={() => askSetUp(user)}
                    />
                )}
                {on && ownChoice && (
                    <Button action="@account.removeFactor" word="factor.remove" onClick={() => askRemoval(user)} />
                )}
                {on && !ownChoice && t('factor.required')}
            </p>
        </section>
    )
}
