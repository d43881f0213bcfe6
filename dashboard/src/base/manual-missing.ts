// Whether the program was built without the manual, as it is without MkDocs.
import { Store } from './store'

export const manualMissing = new Store(false)

// Only a 404 is evidence. After any other failure the links stay.
export function lookForManual() {
    fetch('/manual/', { method: 'HEAD' }).then(
        answer => manualMissing.set(answer.status === 404),
        () => {},
    )
}
