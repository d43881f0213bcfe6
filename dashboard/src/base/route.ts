// base/route.ts - the page is named by what follows '#': "#/servers/ID".
import { Store } from './store'

// A typed address may have a bare '%'.
export function decode(part: string): string {
    try { return decodeURIComponent(part) } catch { return part }
}

const parts = () => location.hash.replace(/^#\/?/, '').split('/').filter(Boolean).map(decode)

export const route = new Store<string[]>(parts())
addEventListener('hashchange', () => route.set(parts()))

export const link = (...path: string[]): string => '#/' + path.map(encodeURIComponent).join('/')
export function go(...path: string[]) {
    location.hash = link(...path)
}
