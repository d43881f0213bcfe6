// ui/form.tsx - a form is a table of fields.
import { Fragment } from 'preact'
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { t, type Word } from '../base/words'
import { Trouble } from './notices'
import { Pairs } from './pairs'

export type Values = Record<string, any>   // Text, number, boolean, File, File[], string[] (checks) or an object (pairs), by kind.
export interface Option { value: string, text: string }
export interface Field {
    name: string
    word: Word
    kind?: 'text' | 'password' | 'number' | 'select' | 'area' | 'check' | 'file' | 'files' | 'checks' | 'pairs' | 'date'
    options?: Option[] | ((values: Values) => Promise<Option[]>)
    follows?: string                     // The options are loaded again when the field of this name changes.
    autocomplete?: 'username' | 'current-password'
    hint?: Word
    heading?: Word                       // Of this field and those after it.
    initial?: unknown
    required?: boolean
    min?: number
    max?: number
    pattern?: string
    when?: (values: Values) => boolean   // Not shown, and not demanded, unless so.
}

export function initialOf(fields: Field[]): Values {
    const empty = { text: '', password: '', area: '', select: '', number: undefined, check: false, file: undefined, files: undefined, checks: [], pairs: {}, date: '' }
    return Object.fromEntries(fields.map(f => [f.name, f.initial ?? empty[f.kind ?? 'text']]))
}

export function Fields({ fields, values, change }: { fields: Field[], values: Values, change: (next: Values) => void }) {
    // Several selects may choose their first option before the next render.
    const latest = useRef(values)
    latest.current = values
    return <div class="fields">{fields.filter(f => !f.when || f.when(values)).map(f =>
        <Fragment key={f.name}>
            {f.heading && <h3>{t(f.heading)}</h3>}
            <Entry field={f} values={values} set={value => value === latest.current[f.name] || change(latest.current = { ...latest.current, [f.name]: value })} />
        </Fragment>)}</div>
}

interface Control { field: Field, values: Values, set: (value: unknown) => void }

function Entry({ field, values, set }: Control) {
    const value = values[field.name]
    const id = useId()
    const { kind = 'text', word, hint, required } = field
    const common = { id, required, name: field.name, 'aria-describedby': hint && id + 'hint' }
    const text = (event: Event) => set((event.currentTarget as HTMLInputElement).value)
    // Blanks around a name are invisible wherever the name is shown. In other texts, such as a prefix, they have a meaning.
    const trim = [field.name, word].some(s => /name$/i.test(s)) && !field.autocomplete ? (event: Event) => set((event.currentTarget as HTMLInputElement).value.trim()) : undefined
    const control = {
        text: () => <input {...common} type="text" value={value} pattern={field.pattern} autocomplete={field.autocomplete ?? 'off'} spellcheck={false} onInput={text} onChange={trim} />,
        password: () => <input {...common} type="password" value={value} autocomplete={field.autocomplete ?? 'new-password'} onInput={text} />,
        number: () => <input {...common} type="number" value={value} min={field.min} max={field.max}
            onInput={event => set(event.currentTarget.value === '' ? undefined : event.currentTarget.valueAsNumber)} />,
        area: () => <textarea {...common} value={value} rows={5} spellcheck={false} onInput={text} />,
        check: () => <input {...common} required={false} type="checkbox" checked={value} onChange={event => set(event.currentTarget.checked)} />,
        file: () => <input {...common} type="file" onChange={event => set(event.currentTarget.files?.[0])} />,
        files: () => <input {...common} type="file" multiple onChange={event => set([...event.currentTarget.files ?? []])} />,
        select: () => <Select common={common} field={field} values={values} set={set} />,
        date: () => <input {...common} type="date" value={value} onInput={text} />,
        checks: () => <Checks field={field} values={values} set={set} />,
        pairs: () => <Pairs name={field.name} value={value} set={set} />,
    }[kind]()
    if (kind === 'checks' || kind === 'pairs') return <fieldset class="field"><legend>{t(word)}</legend>{control}{hint && <small>{t(hint)}</small>}</fieldset>
    return <div class={kind === 'check' ? 'field check' : 'field'}>
        <label for={id}>{t(word)}{required && <span class="required" aria-hidden="true"> *</span>}</label>
        {control}
        {hint && <small id={id + 'hint'}>{t(hint)}</small>}
    </div>
}

function useOptions(field: Field, values: Values): { options?: Option[], error?: unknown } {
    const [loaded, setLoaded] = useState<{ options?: Option[], error?: unknown }>({})
    useEffect(() => {
        if (typeof field.options !== 'function') return undefined
        let here = true
        field.options(values).then(options => here && setLoaded({ options }), error => here && setLoaded({ options: [], error }))
        return () => { here = false }
    }, [field.follows && values[field.follows]])
    return Array.isArray(field.options) ? { options: field.options } : loaded
}

function Select({ common, field, values, set }: Control & { common: object }) {
    const { options, error } = useOptions(field, values)
    const value = values[field.name]
    useLayoutEffect(() => {
        if (!options || options.some(o => o.value === value)) return
        if (field.required && options.length) set(options[0].value)
        else if (field.follows && value) set('')
    }, [options])
    return <>
        <select {...common} value={value} aria-busy={!options} onChange={event => set(event.currentTarget.value)}>
            {!field.required && <option value="">{t('none')}</option>}
            {options?.map(o => <option key={o.value} value={o.value}>{o.text}</option>)}
        </select>
        <Trouble error={error} />
    </>
}

function Checks({ field, values, set }: Control) {
    const { options, error } = useOptions(field, values)
    const chosen: string[] = values[field.name]
    // A tick that is no longer shown must not be sent.
    useLayoutEffect(() => {
        const shown = chosen.filter(value => options?.some(o => o.value === value))
        if (options && !error && field.follows && shown.length < chosen.length) set(shown)
    }, [options])
    return <div class="checks" data-checks={field.name} aria-busy={!options}>
        {options?.map(o => <label key={o.value}>
            <input type="checkbox" checked={chosen.includes(o.value)} required={field.required && !chosen.length}
                onChange={event => set(event.currentTarget.checked ? [...chosen, o.value] : chosen.filter(v => v !== o.value))} />{o.text}
        </label>)}
        {options?.length === 0 && <small>{t('none')}</small>}
        <Trouble error={error} />
    </div>
}
