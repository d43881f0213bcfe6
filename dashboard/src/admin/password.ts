// admin/password.ts - a new password is typed twice, and has a least length.
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'

const LEAST_CHARACTERS = 8

export const passwordFields: Field[] = [
    { name: 'password', word: 'account.newPassword', kind: 'password', required: true, hint: 'account.passwordLength' },
    { name: 'repeated', word: 'account.repeatPassword', kind: 'password', required: true },
]

export function checkedPassword({ password, repeated }: Values): string {
    if (password !== repeated) throw new Error(t('account.passwordsDiffer'))
    if (Array.from(String(password)).length < LEAST_CHARACTERS) throw new Error(t('account.passwordShort'))
    return password
}
