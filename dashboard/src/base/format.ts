// base/format.ts - numbers and times as people read them.
import { language } from './words'

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']

export function bytes(size: number | null | undefined): string {
    if (size === null || size === undefined) return ''
    let unit = 0
    while (size >= 1024 && unit < UNITS.length - 1) {
        size /= 1024
        unit++
    }
    return `${number(size, size < 10 && unit > 0 ? 1 : 0)} ${UNITS[unit]}`
}

export function number(value: number, digits = 0): string {
    return new Intl.NumberFormat(language.value, { maximumFractionDigits: digits }).format(value)
}

// Services leave the zone out, and mean UTC.
export function instant(text: string | null | undefined): Date | null {
    if (!text) return null
    const date = new Date(/(Z|[+-]\d\d:?\d\d)$/.test(text) ? text : text + 'Z')
    return isNaN(date.getTime()) ? null : date
}

export function when(text: string | null | undefined): string {
    const date = instant(text)
    return date ? new Intl.DateTimeFormat(language.value, { dateStyle: 'medium', timeStyle: 'short' }).format(date) : ''
}

// "3 minutes ago"; the whole time is in when().
export function ago(text: string | null | undefined): string {
    const date = instant(text)
    if (!date) return ''
    const seconds = Math.max(0, (Date.now() - date.getTime()) / 1000)
    const steps: [Intl.RelativeTimeFormatUnit, number][] = [['day', 86400], ['hour', 3600], ['minute', 60], ['second', 1]]
    const [unit, size] = steps.find(([, s]) => seconds >= s) ?? ['second', 1]
    return new Intl.RelativeTimeFormat(language.value, { numeric: 'auto' }).format(-Math.floor(seconds / size), unit)
}

export const short = (id: string): string => id.length > 12 ? id.slice(0, 8) : id

// For finding: neither case counts, nor whether letters are decomposed, as macOS stores them.
export const folded = (text: string): string => text.normalize().toLowerCase()
