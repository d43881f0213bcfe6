// app.tsx - the frame around all pages: the page in view, and the keys that work everywhere.
import { Fragment } from 'preact'
import { useEffect, useErrorBoundary, useRef } from 'preact/hooks'
import { forgetAnswers } from './base/live'
import { type Page, PageInView } from './base/page'
import { link, route } from './base/route'
import { isAdmin, session } from './base/session'
import { useStore } from './base/store'
import { language, t, type Word } from './base/words'
import { Navigation, shownPages as shown } from './navigation'
import { Verdict } from './operator/verdict'
import { LogIn } from './pages/login'
import { Dialogs, tell } from './ui/dialog'
import { Notices, Trouble } from './ui/notices'

function Keys() {
    return <table class="keys"><tbody>
        {([['/', 'find'], ['n', 'create'], ['↑ ↓', 'move'], ['␣', 'choosing'], ['↵', 'opening'], ['?', 'keys']] as [string, Word][]).map(([key, word]) =>
            <tr key={key}><td><kbd>{key}</kbd></td><td>{t(word)}</td></tr>)}
        {shown().filter(p => p.key).map(p => <tr key={p.path}><td><kbd>g</kbd> <kbd>{p.key}</kbd></td><td>{t(p.word)}</td></tr>)}
    </tbody></table>
}

function useKeys() {
    useEffect(() => {
        let after = ''
        const press = (event: KeyboardEvent) => {
            const target = event.target as HTMLElement
            if (event.ctrlKey || event.metaKey || event.altKey || target.closest('input:not([type=checkbox]),textarea,select,dialog,.console')) return
            const page = after === 'g' && shown().find(p => p.key === event.key)
            after = page ? '' : event.key
            if (page) location.hash = link(page.path)
            else if (event.key === '/') document.querySelector<HTMLElement>('[data-find]')?.focus()
            else if (event.key === 'n') document.querySelector<HTMLElement>('[data-create]')?.click()
            else if (event.key === '?') tell(t('keys'), <><Keys /><p><a href="/licenses.txt" target="_blank">{t('licences')}</a></p></>)
            else return
            event.preventDefault()
        }
        addEventListener('keydown', press)
        return () => removeEventListener('keydown', press)
    }, [])
}

// A page that fails, for what a service answered or by a mistake of ours, takes nothing else along.
function Safe({ page: Page, path }: { page: Page['show'], path: string[] }) {
    const [error, again] = useErrorBoundary()
    return error ? <><Trouble error={error} /><button data-action="@frame.again" onClick={() => { forgetAnswers(); again() }}>{t('tryAgain')}</button></> : <Page path={path} />
}

function Frame() {
    const path = useStore(route)
    useKeys()
    const all = shown()
    const page = all.find(p => p.path === path[0]) ?? all[0]
    const at = session.value!
    useEffect(() => { document.title = `${t(page.word)} - Ringstack` }, [page, language.value])
    const main = useRef<HTMLElement>(null)
    return <div class="frame">
        <button class="skip" data-action="@frame.skip" onClick={() => main.current?.focus()}>{t('skip')}</button>
        <Navigation current={page} />
        <main key={at.project?.id} ref={main} tabIndex={0}>
            {isAdmin() && <Verdict />}
            <PageInView.Provider value={{ path: page.path, allProjects: page.allProjects, tabs: all.filter(p => p.tabOf && p.tabOf === page.tabOf) }}>
                {at.project || page.unscoped ? <Safe key={page.path} page={page.show} path={path.slice(1)} /> : <p class="empty">{t('chooseProjectFirst')}</p>}
            </PageInView.Provider>
        </main>
    </div>
}

export function App() {
    const speaking = useStore(language)
    return <Fragment key={speaking}>
        {useStore(session) ? <Frame /> : <LogIn />}
        <Dialogs />
        <Notices />
    </Fragment>
}
