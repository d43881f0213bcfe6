// An upload without its runs of zeros, in the form that compute/image/decode.h describes.
export const SPARSE_TYPE = 'application/vnd.ringstack.sparse'

const BLOCK_BYTES_MIN = 2 ** 20
const BLOCKS_MAX = 2 ** 16 // Each run is two parts of a Blob, and browsers keep the list of parts in memory.
const PROBE_BYTES = 4096

function numbers(...values: number[]): ArrayBuffer {
    const buffer = new ArrayBuffer(values.length * BigUint64Array.BYTES_PER_ELEMENT)
    values.forEach((value, i) => new DataView(buffer).setBigUint64(i * BigUint64Array.BYTES_PER_ELEMENT, BigInt(value)))
    return buffer
}

async function isZero(blob: Blob): Promise<boolean> {
    const buffer = await blob.arrayBuffer()
    const words = new Int32Array(buffer, 0, Math.floor(blob.size / Int32Array.BYTES_PER_ELEMENT))
    for (let i = 0; i < words.length; i++) if (words[i]) return false
    return !new Uint8Array(buffer, words.byteLength).some(Boolean)
}

// A browser cannot ask where a file's holes are, so it reads them. The result refers to the file, and copies no data.
export async function withoutZeros(file: Blob, progress: (read: number) => void, signal: AbortSignal): Promise<Blob> {
    const blockBytes = BLOCK_BYTES_MIN * Math.ceil(file.size / BLOCKS_MAX / BLOCK_BYTES_MIN)
    const runs: { zeros: number; start: number; end: number }[] = []
    for (let at = 0; at < file.size; at += blockBytes) {
        signal.throwIfAborted()
        progress(at)
        const block = file.slice(at, at + blockBytes)
        const zero = (await isZero(block.slice(0, PROBE_BYTES))) && (await isZero(block))
        let run = runs.at(-1)
        if (!run || (zero && run.end > run.start)) {
            run = { zeros: 0, start: at, end: at }
            runs.push(run)
        }
        run.end += block.size
        if (zero) {
            run.zeros += block.size
            run.start = run.end
        }
    }
    const parts = runs.flatMap(({ zeros, start, end }) => [numbers(zeros, end - start), file.slice(start, end)])
    return new Blob([numbers(file.size), ...parts])
}
