// The recovery key, which the cloud shows once and does not keep.
import { get } from '../api/client'
import { ApiError } from '../base/api'
import { saveText } from '../base/save'
import { remember, remembered } from '../base/store'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { Button, Copy } from '../ui/parts'
import { change } from './cluster'

// The ID, which is public, of a key that was made in this browser and that nobody has confirmed as saved.
const UNSAVED = 'unsaved recovery key'

export const getKeyId = async (signal?: AbortSignal): Promise<string | null> =>
    (await get<{ id: string | null }>('cluster', '/recovery-key', signal)).id
export const isUnsaved = (id: string | null): boolean => id === remembered(UNSAVED)

function showKey(key: string, then?: () => void) {
    ask({
        title: t('backupRecoveryKey'),
        text: t('protect.keySaveText'),
        button: 'protect.keySaved',
        typed: key.split('-').at(-1),
        body: () => (
            <>
                <Copy block text={key} />
                <p>
                    <Button
                        action="@protection.saveKey"
                        word="download"
                        icon="down"
                        onClick={() => saveText('ringstack-recovery-key', key + '\n')}
                    />
                </p>
            </>
        ),
        submit: async () => {
            remember(UNSAVED, '')
            then?.()
        },
    })
}

// 'old' is the ID of the key to replace. 'then' follows when the new key is confirmed as saved.
export function askKey(old: string | null, then?: () => void) {
    const word = old ? 'protect.keyReplace' : 'protect.keyCreate'
    const replaceText = isUnsaved(old) ? 'protect.keyUnsavedText' : 'protect.keyReplaceText'
    let unanswered = false // An attempt may have stored a key that never arrived.
    ask({
        title: t(word),
        text: t(old ? replaceText : 'protect.keyCreateText'),
        button: word,
        danger: !!old,
        submit: async () => {
            try {
                const { key, id } = await change<{ key: string; id: string }>('/recovery-key', {
                    replace: !!old || unanswered,
                })
                remember(UNSAVED, id)
                showKey(key, then)
            } catch (error) {
                unanswered ||= !(error instanceof ApiError && error.status >= 400 && error.status < 500)
                const id = unanswered ? await getKeyId().catch(() => old) : old
                if (id && id !== old) remember(UNSAVED, id)
                throw error
            }
        },
    })
}
