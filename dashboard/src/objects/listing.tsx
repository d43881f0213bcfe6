// The rows of a folder: paged by the server where it can do that, and else scanned, with a note on what was covered.
import type { ComponentChildren } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { folded, number, when } from '../base/format'
import { lastChange } from '../base/live'
import { type Order, type Paged, usePaged } from '../base/paged'
import { t, type Word } from '../base/words'
import { Button } from '../ui/parts'
import { folderOf } from './actions'
import { newScan, type Scan, SCAN_PAGE, scanNextPage, type Search, type SortKey } from './scan'
import type { Cursor, Entry, ObjectStore } from './store'

const PAGE = 200
const SCAN_FIRST = 10000,
    SCAN_MORE = 100000 // Names that are read unasked, and for each click.
const TYPING_MS = 200
const COLUMNS: SortKey[] = ['name', 'bytes', 'modified']

function coverageWord({ complete, isBelow }: Scan): Word {
    if (complete) return 'scan.complete'
    return isBelow ? 'scan.partialBelow' : 'scan.partial'
}

function Coverage({ scan, wanted, readMore }: { scan: Scan; wanted: number; readMore: () => void }) {
    if (scan.complete && scan.read <= SCAN_PAGE) return null
    const facts = { count: number(scan.names), time: when(scan.begun), name: scan.after?.name ?? '' }
    const reading = scan.read < wanted
    return (
        <p class={scan.complete ? 'coverage note' : 'coverage caution'} role="status">
            {t(coverageWord(scan), facts)}{' '}
            {scan.matched > scan.rows.length &&
                t('scan.cut', { shown: number(scan.rows.length), all: number(scan.matched) })}{' '}
            {!scan.complete && (
                <Button
                    action="@table.readMore"
                    word={reading ? 'loading' : 'scan.more'}
                    disabled={reading}
                    onClick={readMore}
                />
            )}
        </p>
    )
}

export function useListing(
    store: ObjectStore,
    folder: string,
    versions: boolean,
): { live: Paged<Entry>; controls: ComponentChildren } {
    const place = JSON.stringify(['objects', store.container, store.api, folder, versions])
    const [typed, setTyped] = useState({ place, text: '' })
    const [atStart, setAtStart] = useState(false)
    const [order, setOrder] = useState<Order>([0, true])
    const [, redraw] = useState(0)
    const find = typed.place === place ? typed.text : ''
    // The text up to its last slash names a subfolder.
    const start = atStart ? find : find.slice(0, find.lastIndexOf('/') + 1)
    const prefix = folder + start,
        part = folded(find.slice(start.length))
    // An empty object named like its folder only marks the folder.
    const isMarker = (e: Entry) => !versions && e.name === folder && !e.bytes
    // Not the whole path, or all that is in a matching folder would match.
    const ownName = ({ name }: Entry) => name.slice(Math.max(prefix.length, folderOf(name).length))
    const matches = (e: Entry) => !isMarker(e) && folded(ownName(e)).includes(part)
    const search: Search = { prefix, versions, deep: !!part, matches, sortKey: COLUMNS[order[0]], ascending: order[1] }
    const key = JSON.stringify([place, start, part, order])
    const progress = useMemo(() => ({ scan: newScan(), wanted: SCAN_FIRST, change: lastChange() }), [key])

    const loadPage = async (marker: string, signal: AbortSignal) => {
        const after = marker ? (JSON.parse(marker) as Cursor) : undefined
        const { entries, next } = await store.list({ prefix, limit: PAGE, folders: true, versions, after }, signal)
        return { rows: entries.filter(matches), next: next && JSON.stringify(next) }
    }
    const loadScan = async (signal: AbortSignal) => {
        if (part) await new Promise(resolve => setTimeout(resolve, TYPING_MS))
        signal.throwIfAborted()
        // A folder of several pages is not polled. It is read again only after the user has changed something.
        if (progress.scan.read <= SCAN_PAGE || progress.change !== lastChange()) progress.scan = newScan()
        progress.change = lastChange()
        while (!progress.scan.complete && progress.scan.read < progress.wanted)
            progress.scan = await scanNextPage(store, search, progress.scan, signal)
        return { rows: progress.scan.rows, about: progress.scan }
    }
    const byServer = !part && search.sortKey === 'name' && search.ascending
    const live = usePaged<Entry, Scan>(key, (marker, _, signal) =>
        byServer ? loadPage(marker, signal) : loadScan(signal),
    )
    const readMore = () => {
        progress.wanted += SCAN_MORE
        redraw(n => n + 1)
        live.again()
    }
    const setFind = (text: string) => setTyped({ place, text })
    return {
        live: { ...live, pager: { ...live.pager, find, setFind, ...(!versions && { order, setOrder }) } },
        controls: (
            <>
                <label class="button quiet at-start">
                    <input
                        type="checkbox"
                        data-action="@table.atStart"
                        checked={atStart}
                        onChange={event => setAtStart(event.currentTarget.checked)}
                    />
                    {t('scan.atStart')}
                </label>
                {live.about && <Coverage scan={live.about} wanted={progress.wanted} readMore={readMore} />}
            </>
        ),
    }
}
