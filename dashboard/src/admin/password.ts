// admin/password.ts - a new password is typed twice.
import { t } from '../base/words'
import type { Field, Values } from '../ui/form'

export const passwordFields: Field[] = [
    { name: 'password', word: 'account.newPassword', kind: 'password', required: true },
    { name: 'repeated', word: 'account.repeatPassword', kind: 'password', required: true },
]

export function checkedPassword({ password, repeated }: Values): string {
    if (password !== repeated) throw new Error(t('account.passwordsDiffer'))
    return password
}
