// ui/table.tsx - a list of things: found by words, sorted, chosen by mouse or keys. Only the rows in view are drawn, so that
// thousands cost what a screenful does.
import type { ComponentChildren } from 'preact'
import { useContext, useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { ApiError } from '../base/api'
import { folded } from '../base/format'
import { type Live } from '../base/live'
import type { ActionId } from '../base/page'
import type { Pager } from '../base/paged'
import { link } from '../base/route'
import { remember, remembered } from '../base/store'
import { t, type Word } from '../base/words'
import { ask, type Question } from './dialog'
import { notify, perform, Trouble } from './notices'
import { Back, Icon, type IconName } from './parts'
import { useTicks } from './ticks'

const ROW_PX = 36, SPARE_ROWS = 12   // The height of .rows tr in style.css.
const WHOLE_ROWS_MAX = 300           // A list up to this length is drawn whole, since its rows may wrap on a narrow screen.
const AT_ONCE = 6                    // Requests of an action on many rows.

export interface Column<T> {
    word: Word
    value: (row: T) => string | number | null | undefined   // By which it is found and sorted.
    show?: (row: T) => ComponentChildren
    wide?: boolean                       // Takes the room that is left.
    right?: boolean
    minor?: boolean                      // Left out on a narrow screen.
}

export const cellClass = <T,>(c: Column<T>): string => [c.wide && 'wide', c.right && 'right', c.minor && 'minor'].filter(Boolean).join(' ')

export interface Action<T> {
    id: ActionId
    word: Word
    when?: (row: T) => boolean
    run?: (row: T) => Promise<unknown>   // At once; for all rows that are chosen, too.
    together?: (rows: T[]) => void       // Or once, for all rows that are chosen.
    sure?: boolean                       // Asks first, and names the rows.
    removes?: (row: T) => string[] | Promise<string[]>   // With 'sure': what goes with the row.
    keeps?: Word                         // With 'sure': the row stays, and this text says what happens to it.
    undo?: Word                          // With 'sure': says how it can be undone.
    button?: IconName                    // On the page of one thing, a button of its own beside the menu.
    form?: (row: T) => Question          // Or with a question.
    go?: (row: T) => void                // Or by leaving the page.
}

interface Props<T> {
    name: string                         // Under which the order is remembered.
    live: Live<T[]> & { pager?: Pager }  // With a pager (usePaged) the server finds and sorts.
    id: (row: T) => string
    title: (row: T) => string            // What a person calls it.
    columns: Column<T>[]
    actions?: Action<T>[]
    href?: (row: T) => string
    empty: Word
    byWords?: boolean                    // The server of a pager finds words anywhere in a row.
}

export function Table<T>({ name, live, id, title, columns, actions = [], href, empty, byWords }: Props<NoInfer<T>> & { live: Live<T[]> }) {
    const { pager } = live
    const [find, setFind] = useState('')
    const [ownOrder, setOrder] = useState<[number, boolean]>(() => JSON.parse(remembered('order.' + name) ?? '[0,true]'))
    const order = pager?.order ?? ownOrder, sortable = !pager || !!pager.order
    const [at, setAt] = useState(0)
    const box = useRef<HTMLDivElement>(null)
    const [view, setView] = useState({ top: 0, height: 900 })

    useEffect(() => {
        const look = () => box.current && setView({ top: box.current.scrollTop, height: box.current.clientHeight })
        look()
        addEventListener('resize', look)
        return () => removeEventListener('resize', look)
    }, [])

    useEffect(() => {
        box.current?.scrollTo({ top: 0 })
        setAt(0)
    }, [pager?.page, pager?.find, pager?.order])

    const rows = useMemo(() => {
        if (pager) return live.data ?? []
        const words = folded(find).split(/\s+/).filter(Boolean)
        const found = (live.data ?? []).filter(row => {
            const text = () => folded(id(row) + ' ' + columns.map(c => c.value(row)).join(' '))
            return !words.length || words.every(w => text().includes(w))
        })
        const value = columns[order[0]]?.value ?? columns[0].value
        const keys = new Map(found.map(row => [row, value(row) ?? '']))
        const compare = new Intl.Collator(undefined, { numeric: true }).compare
        return found.sort((a, b) => {
            const x = keys.get(a)!, y = keys.get(b)!
            return (typeof x === 'number' && typeof y === 'number' ? x - y : compare(String(x), String(y))) * (order[1] ? 1 : -1)
        })
    }, [live.data, find, order, columns.length])

    const ticks = useTicks(rows, !!live.data, id, pager), { toggle } = ticks
    const picked = [...ticks.elsewhere, ...ticks.inView]
    const sort = (column: number) => {
        const next: [number, boolean] = [column, order[0] === column ? !order[1] : true]
        if (pager?.setOrder) return pager.setOrder(next)
        remember('order.' + name, JSON.stringify(next))
        setOrder(next)
    }
    const keys = (event: KeyboardEvent) => {
        if (event.target !== box.current) return
        const move = { ArrowDown: 1, j: 1, ArrowUp: -1, k: -1, PageDown: 15, PageUp: -15, Home: -rows.length, End: rows.length }[event.key]
        if (move) {
            const next = Math.max(0, Math.min(rows.length - 1, at + move))
            setAt(next)
            const top = next * ROW_PX, { scrollTop, clientHeight } = box.current!
            if (top < scrollTop) box.current!.scrollTop = top
            else if (top + 2 * ROW_PX > scrollTop + clientHeight) box.current!.scrollTop = top + 2 * ROW_PX - clientHeight
        } else if (event.key === 'Enter' && rows[at] && href) location.hash = href(rows[at])
        else if (event.key === ' ' && rows[at]) toggle(rows[at])
        else return
        event.preventDefault()
    }

    const whole = rows.length <= WHOLE_ROWS_MAX
    const first = whole ? 0 : Math.max(0, Math.floor(view.top / ROW_PX) - SPARE_ROWS)
    const after = whole ? rows.length : Math.min(rows.length, Math.ceil((view.top + view.height) / ROW_PX) + SPARE_ROWS)
    const many = actions.filter(a => a.run || a.together)
    return <section class="table">
        <div class="bar">
            <input type="search" data-find data-action="@table.find" value={pager?.find ?? find} placeholder={t(pager && !byWords ? 'findPrefix' : 'find')} aria-label={t('find')}
                onInput={event => (pager?.setFind ?? setFind)(event.currentTarget.value)} />
            {picked.length > 0 && many.map(a => {
                const able = picked.filter(row => !a.when || a.when(row))
                return able.length > 0 && <button key={a.word} data-action={a.id} onClick={() => { ticks.acted(); begin(a, able, title) }}>{t(a.word)} ({able.length})</button>
            })}
            {ticks.elsewhere.length > 0 && <button class="quiet" data-action="@table.untick" onClick={ticks.clear}>{t('untickAll', { count: ticks.elsewhere.length })}</button>}
            <span class="count">{!live.data ? live.error ? '' : t('loading') : pager ? t('pageNumber', { page: pager.page }) : t('shown', { shown: rows.length, all: live.data.length })}</span>
            {pager && <>
                <button class="quiet" data-action="@table.previous" aria-label={t('previousPage')} disabled={!pager.previous} onClick={pager.previous}><Icon name="back" /></button>
                <button class="quiet" data-action="@table.next" aria-label={t('nextPage')} disabled={!pager.next} onClick={pager.next}><Icon name="forward" /></button>
            </>}
        </div>
        <Trouble error={live.error} />
        <div class="rows" ref={box} tabIndex={0} role="group" aria-busy={!live.data && !live.error} aria-label={t('listKeys')} onKeyDown={keys}
            onScroll={event => setView({ top: event.currentTarget.scrollTop, height: event.currentTarget.clientHeight })}>
            <table aria-rowcount={rows.length}>
                <thead><tr>
                    {many.length > 0 && <th class="narrow"><input type="checkbox" data-action="@table.chooseAll" aria-label={t('chooseAll')} checked={rows.length > 0 && ticks.inView.length === rows.length}
                        onChange={event => event.currentTarget.checked ? ticks.addAll() : ticks.clear()} /></th>}
                    {columns.map((c, i) => <th key={c.word} class={cellClass(c)}
                        aria-sort={sortable && order[0] === i ? order[1] ? 'ascending' : 'descending' : 'none'}>
                        {!sortable ? t(c.word) : <button class="sort" data-action="@table.sort" onClick={() => sort(i)}>{t(c.word)}</button>}</th>)}
                    {actions.length > 0 && <th class="narrow last"><span class="unseen">{t('actions')}</span></th>}
                </tr></thead>
                <tbody>
                    {first > 0 && <tr aria-hidden="true" style={{ height: first * ROW_PX + 'px' }} />}
                    {rows.slice(first, after).map((row, i) => <tr key={id(row)} data-id={id(row)} data-title={title(row)} aria-rowindex={first + i + 1}
                        class={first + i === at ? 'at' : ''} aria-selected={ticks.has(row)} onPointerDown={() => setAt(first + i)}>
                        {many.length > 0 && <td class="narrow"><input type="checkbox" data-action="@table.choose" aria-label={t('choose', { name: title(row) })}
                            checked={ticks.has(row)} onChange={() => toggle(row)} /></td>}
                        {columns.map((c, n) => <td key={c.word} class={cellClass(c)}>
                            {n === 0 && href ? <a href={href(row)}>{c.show ? c.show(row) : c.value(row)}</a> : c.show ? c.show(row) : c.value(row)}</td>)}
                        {actions.length > 0 && <td class="narrow last"><Actions row={row} actions={actions} title={title} /></td>}
                    </tr>)}
                    {after < rows.length && <tr aria-hidden="true" style={{ height: (rows.length - after) * ROW_PX + 'px' }} />}
                </tbody>
            </table>
            {live.data && !rows.length && <p class="empty">{t(live.data.length || pager?.find ? 'nothingFound' : empty)}</p>}
        </div>
    </section>
}

// Tries every row, a few at a time. The error names the first that failed.
export async function runAll<T>(run: (row: T) => Promise<unknown>, rows: T[], title: (row: T) => string) {
    const waiting = rows.values(), failed: [T, Error][] = []
    await Promise.all(Array.from({ length: AT_ONCE }, async () => {
        for (const row of waiting) await run(row).catch(error => failed.push([row, error]))
    }))
    if (!failed.length) return
    const [row, error] = failed[0]
    if (rows.length === 1) throw error
    const text = t('failedFor', { failed: failed.length, all: rows.length, name: title(row), reason: error.message })
    throw error instanceof ApiError ? new ApiError(error.status, text, error.request) : new Error(text)
}

const running = new Set<string>()   // Actions without a question, each with its rows.

// Does an action, after its question if it has one.
export function begin<T>(action: Action<T>, rows: T[], title: (row: T) => string) {
    const heading = `${t(action.word)}: ${rows.length > 3 ? t('things', { count: rows.length }) : rows.map(title).join(', ')}`
    const all = () => runAll(action.run!, rows, title)
    const { removes, keeps } = action, key = JSON.stringify([action.id, rows])
    const bin = action.undo === 'bin.deleteText' ? { href: link('recycle-bin'), word: 'bin.open' as const } : undefined
    const withParts = async () => (await Promise.all(rows.map(async row => [title(row), ...await removes!(row)]))).flat()
    const names = keeps ? { affects: rows.map(title) } : { removes: removes ? withParts : rows.map(title) }
    if (action.go) action.go(rows[0])
    else if (action.together) action.together(rows)
    else if (action.form) ask(action.form(rows[0]))
    else if (action.sure) ask({ title: heading, ...names, text: t(keeps ?? action.undo ?? 'sure'), button: action.word, danger: true, submit: () => all().then(() => notify(heading, false, undefined, bin)) })
    else if (!running.has(key)) {
        running.add(key)
        perform(all, heading).then(() => running.delete(key))
    }
}

// The page of a deleted thing has nothing left to show, so a deletion ends on the list.
function leaving<T>(action: Action<T>, list: string): Action<T> {
    const { run, form } = action, here = location.hash
    const leave = () => { if (location.hash === here) location.hash = list }
    const thenLeave = (question: Question): Question => ({ ...question, submit: (...args) => question.submit(...args).then(leave) })
    return { ...action, run: run && (row => run(row).then(leave)), form: form && (row => thenLeave(form(row))) }
}

// What can be done to one thing. With 'buttons', the actions that have an icon stand beside the menu.
export function Actions<T>({ row, actions, title, buttons }: { row: T, actions: Action<T>[], title: (row: T) => string, buttons?: boolean }) {
    const list = useContext(Back)
    const able = actions.filter(a => !a.when || a.when(row)).map(a => list && a.word === 'delete' ? leaving(a, list) : a)
    const apart = buttons ? able.filter(a => a.button) : []
    return <>
        {apart.map(a => <button key={a.word} data-action={a.id} onClick={event => event.detail > 1 || begin(a, [row], title)}><Icon name={a.button!} />{t(a.word)}</button>)}
        <Menu name={title(row)} items={able.filter(a => !apart.includes(a)).map(a => ({ id: a.id, word: a.word, run: () => begin(a, [row], title) }))} />
    </>
}

export interface Item { id: ActionId, word: Word, run: () => void }

export function Menu({ name, items }: { name: string, items: Item[] }) {
    const [place, setPlace] = useState<{ top: number, right: number } | null>(null)
    const box = useRef<HTMLDivElement>(null), button = useRef<HTMLButtonElement>(null)
    useLayoutEffect(() => {
        if (!place) return
        box.current?.showPopover()
        box.current?.querySelector('button')?.focus({ preventScroll: true })
        const { top, left } = button.current!.getBoundingClientRect()
        // A scroll that brought the button into view may be reported after the click.
        const moved = () => {
            const now = button.current?.getBoundingClientRect()
            if (now?.top !== top || now?.left !== left) setPlace(null)
        }
        const away = (event: Event) => {
            if (![box, button].some(e => e.current?.contains(event.target as Node))) setPlace(null)
        }
        addEventListener('pointerdown', away)
        addEventListener('scroll', moved, true)
        return () => {
            removeEventListener('pointerdown', away)
            removeEventListener('scroll', moved, true)
        }
    }, [place])
    const keys = (event: KeyboardEvent) => {
        const buttons = [...box.current!.querySelectorAll('button')], at = buttons.indexOf(document.activeElement as HTMLButtonElement)
        if (event.key === 'ArrowDown') buttons[(at + 1) % buttons.length].focus()
        else if (event.key === 'ArrowUp') buttons[(at + buttons.length - 1) % buttons.length].focus()
        else if (event.key === 'Escape' || event.key === 'Tab') {
            setPlace(null)
            button.current?.focus()
        } else return
        event.preventDefault()
    }
    const toggle = () => {
        const { bottom, right } = button.current!.getBoundingClientRect()
        setPlace(place ? null : { top: bottom, right: innerWidth - right })
    }
    if (!items.length) return null
    const lowest = innerHeight - (items.length * 32 + 16) // Items come and go while it is open.
    return <>
        <button ref={button} class="quiet" data-action="@menu.open" aria-haspopup="menu" aria-expanded={!!place} aria-label={t('actionsOf', { name })} onClick={toggle}><Icon name="more" /></button>
        {place && <div ref={box} class="menu" popover="manual" role="menu" style={{ top: Math.max(8, Math.min(place.top, lowest)) + 'px', right: place.right + 'px' }} onKeyDown={keys}>
            {items.map(item => <button key={item.word} role="menuitem" data-action={item.id} onClick={() => {
                setPlace(null)
                button.current?.focus()
                item.run()
            }}>{t(item.word)}</button>)}
        </div>}
    </>
}
