// base/save.ts - text that leaves the browser: files that it saves, and words for a shell.
const KEEP_MS = 60000

export const saveText = (name: string, text: string) =>
    saveBlob(name, new Blob([text], { type: 'application/octet-stream' }))

export function saveBlob(name: string, blob: Blob) {
    const link = document.createElement('a')
    link.href = URL.createObjectURL(blob)
    link.download = name
    link.click()
    setTimeout(() => URL.revokeObjectURL(link.href), KEEP_MS)
}

export const shellQuote = (word: string): string =>
    /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
