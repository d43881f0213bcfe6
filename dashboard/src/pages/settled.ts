// Waits for the end of a state such as "creating". A poll that fails for a passing cause does not end the wait.
import { get } from '../api/client'
import type { Service } from '../base/api'
import { isTransient } from '../base/steps'
import { t, type Word } from '../base/words'
import { inTransition } from './cinder'

const POLL_MS = 500
const WAIT_MAX_MS = 60 * 60 * 1000

// 'key' names the thing in the answer, and 'slow' is the error when the time is up.
export async function settled<T extends { status: string }>(
    service: Service,
    path: string,
    key: string,
    slow: Word,
    signal?: AbortSignal,
): Promise<T> {
    const deadline = Date.now() + WAIT_MAX_MS
    while (Date.now() < deadline) {
        const answer = await get<Record<string, T>>(service, path, signal).catch(error => {
            if (!isTransient(error)) throw error
        })
        signal?.throwIfAborted()
        if (answer && !inTransition([answer[key]])) return answer[key]
        await new Promise(resolve => setTimeout(resolve, POLL_MS))
    }
    throw new Error(t(slow))
}
