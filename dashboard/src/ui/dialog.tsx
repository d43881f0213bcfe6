// ui/dialog.tsx - questions: a form from a table of fields, or a yes or no.
import { type ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { changed } from '../base/live'
import { session } from '../base/session'
import { Store, useStore } from '../base/store'
import { t, type Word } from '../base/words'
import { Fields, type Field, initialOf, type Values } from './form'
import { complain, Trouble } from './notices'

const open = new Store<{ id: number, show: (close: () => void) => ComponentChildren }[]>([])
const NAMES_MAX = 100, TYPING_MS = 200
let last = 0

export function show(dialog: (close: () => void) => ComponentChildren) {
    open.set([...open.value, { id: ++last, show: dialog }])
}

function Dialog({ close, children }: { close: () => void, children: ComponentChildren }) {
    const element = useRef<HTMLDialogElement>(null)
    useLayoutEffect(() => {
        const dialog = element.current!, opener = (document.querySelector('button[aria-busy=true]') ?? document.activeElement) as HTMLElement | null
        dialog.showModal()
        return () => {
            dialog.close()
            opener?.focus()
        }
    }, [])
    return <dialog ref={element} aria-labelledby="question" onClose={close}>{children}</dialog>
}

// A dialog that only shows something.
export function tell(title: string, body: ComponentChildren) {
    show(close => <>
        <h2 id="question">{title}</h2>
        {body}
        <footer><button data-action="@dialog.close" onClick={close}>{t('close')}</button></footer>
    </>)
}

session.follow(() => session.value || open.set([]))

export function Dialogs() {
    return <>{useStore(open).map(({ id, show }) => {
        const close = () => open.set(open.value.filter(d => d.id !== id))
        return <Dialog key={id} close={close}>{show(close)}</Dialog>
    })}</>
}

export interface Question {
    title: string
    text?: string
    removes?: string[] | (() => Promise<string[]>)   // Everything that will be gone, by name. Nothing is submitted before it is shown.
    affects?: string[]                               // Or what is changed without being removed.
    typed?: string                                   // Must be typed first, where much can be lost.
    fields?: Field[]
    body?: (values: Values) => ComponentChildren     // Beneath the fields.
    preview?: (values: Values) => Promise<ComponentChildren>   // The same from the server. Nothing is submitted before it is shown.
    button: Word
    danger?: boolean
    // May report how much is done, from 0 to 1; the signal says that nobody waits any more.
    submit: (values: Values, progress: (share: number) => void, signal: AbortSignal) => Promise<unknown>
}

export function ask(question: Question) {
    show(close => <Form question={question} close={close} />)
}

function Names({ word, names }: { word: Word, names: string[] }) {
    return <>
        <p>{t(word)}</p>
        <ul class="names" tabIndex={0} aria-label={t(word)}>
            {names.slice(0, NAMES_MAX).map((name, i) => <li key={i}>{name}</li>)}
            {names.length > NAMES_MAX && <li>{t('andMore', { count: names.length - NAMES_MAX })}</li>}
        </ul>
    </>
}

function usePreview({ preview }: Question, values: Values): { ready: boolean, shown?: ComponentChildren, error?: unknown } {
    const [result, setResult] = useState<{ of: Values, shown?: ComponentChildren, error?: unknown }>()
    useEffect(() => {
        if (!preview) return undefined
        let current = true
        const load = () => preview(values).then(shown => ({ shown }), error => ({ error })).then(loaded => current && setResult({ of: values, ...loaded }))
        const timer = setTimeout(load, result ? TYPING_MS : 0)
        return () => {
            current = false
            clearTimeout(timer)
        }
    }, [values])
    return { ...result, ready: !preview || (result?.of === values && !result.error) }
}

function Form({ question, close }: { question: Question, close: () => void }) {
    const { title, text, fields = [], button, danger, removes, affects, typed, body, submit } = question
    const [doomed, setDoomed] = useState(typeof removes === 'function' ? undefined : removes ?? [])
    const [echo, setEcho] = useState('')
    const [values, setValues] = useState<Values>(() => initialOf(fields))
    const [error, setError] = useState<unknown>()
    const [share, setShare] = useState<number | undefined>()
    const [busy, setBusy] = useState(false)
    const stop = useRef(new AbortController())
    useEffect(() => {
        if (typeof removes === 'function') removes().then(setDoomed, setError)
        return () => stop.current.abort()
    }, [])
    const preview = usePreview(question, values)
    const ready = !busy && preview.ready && !!doomed && (typed === undefined || echo === typed)

    // A disabled button can't take the focus when the dialog opens.
    const submitter = useRef<HTMLButtonElement>(null)
    useLayoutEffect(() => {
        if (ready && !fields.length && typed === undefined) submitter.current?.focus()
    }, [ready])

    // In a long form, the error may lie below what is in view.
    useLayoutEffect(() => { if (error) submitter.current?.scrollIntoView({ block: 'nearest' }) }, [error])

    const run = async (event: Event) => {
        event.preventDefault()
        if (!ready) return
        setBusy(true)
        setError(undefined)
        try {
            await submit(values, setShare, stop.current.signal)
            close()
        } catch (error) {
            if (stop.current.signal.aborted) complain(error)   // The dialog is closed.
            setError(error)
            setShare(undefined)
            setBusy(false)
        }
        changed()
    }
    return <form method="dialog" data-action="@dialog.submit" onSubmit={run}>
        <h2 id="question">{title}</h2>
        {!!doomed?.length && <Names word="willRemove" names={doomed} />}
        {affects && <Names word="willAffect" names={affects} />}
        {text && <p>{text}</p>}
        <Fields fields={fields} values={values} change={setValues} />
        {body?.(values)}
        {question.preview && <div aria-live="polite" aria-busy={!preview.ready && !preview.error}>
            {preview.shown ?? (!preview.ready && !preview.error && <p>{t('loading')}</p>)}<Trouble error={preview.error} />
        </div>}
        {typed !== undefined && <label class="field typed">{t('typeToConfirm', { name: typed })}
            <input type="text" name="typed" data-action="@dialog.typed" value={echo} autocomplete="off" spellcheck={false} onInput={event => setEcho(event.currentTarget.value)} />
        </label>}
        <Trouble error={error} />
        {share !== undefined && <progress value={share} max={1} aria-label={t('progress')} />}
        <footer>
            <button type="button" class="quiet" data-action="@dialog.cancel" onClick={close}>{t('cancel')}</button>
            <button ref={submitter} type="submit" class={danger ? 'danger' : 'main'} disabled={!ready} autofocus={!fields.length && typed === undefined}>{t(button)}</button>
        </footer>
    </form>
}
