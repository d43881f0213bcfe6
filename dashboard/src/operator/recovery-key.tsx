// The recovery key, which the cloud shows once and does not keep.
import { get } from '../api/client'
import { saveText } from '../base/save'
import { t } from '../base/words'
import { ask } from '../ui/dialog'
import { Button, Copy } from '../ui/parts'
import { change } from './cluster'

export const getKeyId = async (signal?: AbortSignal): Promise<string | null> =>
    (await get<{ id: string | null }>('cluster', '/recovery-key', signal)).id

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
        submit: async () => then?.(),
    })
}

// 'old' is the ID of the key to replace. 'then' follows when the new key is confirmed as saved.
export function askKey(old: string | null, then?: () => void) {
    const word = old ? 'protect.keyReplace' : 'protect.keyCreate'
    ask({
        title: t(word),
        text: t(old ? 'protect.keyReplaceText' : 'protect.keyCreateText'),
        button: word,
        danger: !!old,
        typed: old ?? undefined,
        submit: async () => showKey((await change<{ key: string }>('/recovery-key', { replace: !!old })).key, then),
    })
}

// Nothing is protected with a key that nobody has, and only the administrator knows whether somebody has it.
export async function withKeyHeld(then: () => void) {
    const id = await getKeyId()
    if (!id) return askKey(null, then)
    ask({
        title: t('backupRecoveryKey'),
        text: t('protect.keyText', { id }),
        body: () => <p class="caution">{t('protect.keyHeldText')}</p>,
        button: 'protect.keyHeld',
        typed: id,
        submit: async () => then(),
    })
}
