// The rows of a table that the user has ticked. In a list that the server pages, ticks outlast the page in view.
import { useRef, useState } from 'preact/hooks'
import { lastChange } from '../base/live'
import type { Pager } from '../base/paged'

export interface Ticks<T> {
    has: (row: T) => boolean
    inView: T[]
    elsewhere: T[] // On other pages, or hidden by a search.
    toggle: (row: T) => void
    addAll: () => void
    clear: () => void
    // Says that an action begins. If it changes anything, the rows that are not in view may be gone.
    acted: () => void
}

export function useTicks<T>(rows: T[], loaded: boolean, id: (row: T) => string, pager?: Pager): Ticks<T> {
    const [ticked, setTicked] = useState(new Map<string, { row: T; view: string }>())
    const actedAt = useRef<number>(undefined)
    const view = JSON.stringify([pager?.page, pager?.find, pager?.order])
    const inView = rows.filter(row => ticked.has(id(row)))
    // A row that vanishes from the view in which it was last seen has been deleted. Without a pager, Find may hide it.
    if (loaded && pager) for (const [key, tick] of ticked) if (tick.view === view) ticked.delete(key)
    for (const row of inView) ticked.set(id(row), { row, view })
    if (actedAt.current !== undefined && actedAt.current !== lastChange()) {
        actedAt.current = undefined
        for (const [key, tick] of ticked) if (tick.view !== view) ticked.delete(key)
    }
    const add = (more: T[]) => setTicked(new Map([...ticked, ...more.map(row => [id(row), { row, view }] as const)]))
    return {
        has: row => ticked.has(id(row)),
        inView,
        elsewhere: [...ticked.values()].filter(tick => tick.view !== view).map(tick => tick.row),
        toggle: row => add(ticked.delete(id(row)) ? [] : [row]),
        addAll: () => add(rows),
        clear: () => setTicked(new Map()),
        acted: () => (actedAt.current = lastChange()),
    }
}
