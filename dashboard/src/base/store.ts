// base/store.ts - a value that components follow.
import { useLayoutEffect, useState } from 'preact/hooks'

export class Store<T> {
    private listeners = new Set<() => void>()
    constructor(private current: T) {}

    get value(): T { return this.current }

    set(value: T) {
        this.current = value
        for (const listener of [...this.listeners]) listener()
    }

    follow(listener: () => void): () => void {
        this.listeners.add(listener)
        return () => { this.listeners.delete(listener) }
    }
}

export function useStore<T>(store: Store<T>): T {
    const [, again] = useState(0)
    useLayoutEffect(() => store.follow(() => again(n => n + 1)), [store])
    return store.value
}

// What this browser remembers between visits: the language and the theme, never a token.
export function remembered(name: string): string | null {
    try { return localStorage.getItem(name) } catch { return null }
}
export function remember(name: string, value: string) {
    try { localStorage.setItem(name, value) } catch { /* A browser that keeps nothing: the choice holds for this visit. */ }
}
