// ui/notices.tsx - what happened, in the corner of the page; errors stay until they are closed.
import { ApiError, lastCutList, LIST_MAX } from '../base/api'
import { number } from '../base/format'
import { changed } from '../base/live'
import { Store, useStore } from '../base/store'
import { t, type Word } from '../base/words'
import { Icon } from './parts'

export interface Pointer { href: string, word: Word }
interface Notice { id: number, text: string, request?: string, bad: boolean, pointer?: Pointer }
const notices = new Store<Notice[]>([])
const SHOWN_MS = 5000, POINTER_MS = 15000, NOTICES_MAX = 5
let last = 0

export function notify(text: string, bad = false, request?: string, pointer?: Pointer) {
    const notice = { id: ++last, text, request, bad, pointer }
    notices.set([...notices.value, notice].slice(-NOTICES_MAX))
    if (!bad) setTimeout(() => drop(notice.id), pointer ? POINTER_MS : SHOWN_MS)
}
const drop = (id: number) => notices.set(notices.value.filter(n => n.id !== id))

lastCutList.follow(() => notify(t('listCut', { count: number(LIST_MAX) }), true))

export function complain(error: unknown) {
    if ((error as Error).name === 'AbortError') return
    notify((error as Error).message, true, error instanceof ApiError ? error.request : undefined)
}

// Does something that changes the cloud: lists look again, and a failure is told. Says whether it went well.
export async function perform(work: () => Promise<unknown>, done?: string): Promise<boolean> {
    try {
        await work()
        if (done) notify(done)
        return true
    } catch (error) {
        complain(error)
        return false
    } finally {
        changed()
    }
}

export function Trouble({ error }: { error: unknown }) {
    if (!error) return null
    const request = error instanceof ApiError ? error.request : ''
    return <div class="trouble" role="alert">
        <Icon name="alert" /><div>{(error as Error).message}{request && <small>{t('requestId')} <code>{request}</code></small>}</div>
    </div>
}

export function Notices() {
    return <div class="notices" role="status" aria-live="polite">
        {useStore(notices).map(n => <div key={n.id} class={n.bad ? 'notice bad' : 'notice'}>
            <Icon name={n.bad ? 'alert' : 'check'} />
            <div>{n.text}{n.pointer && <small><a href={n.pointer.href}>{t(n.pointer.word)}</a></small>}{n.request && <small>{t('requestId')} <code>{n.request}</code></small>}</div>
            <button class="quiet" data-action="@notice.close" aria-label={t('close')} onClick={() => drop(n.id)}><Icon name="close" /></button>
        </div>)}
    </div>
}
