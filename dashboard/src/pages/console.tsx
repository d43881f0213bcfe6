// pages/console.tsx - a server's screen (VNC) and serial line in the page. Their programs are loaded when they are first wanted.
import '@xterm/xterm/css/xterm.css'
import { useEffect, useRef, useState } from 'preact/hooks'
import { call, type Json } from '../base/api'
import { t } from '../base/words'
import { Trouble } from '../ui/notices'

// The service gives a URL of its console port, good for a short time. The same port is beneath /api/console/ of this page.
async function socketUrl(server: Json, protocol: string, type: string): Promise<string> {
    const { url } = (await call('compute', 'POST', `/servers/${server.id}/remote-consoles`, { remote_console: { protocol, type } })).remote_console
    const token = /token(?:=|%3D)([\w.~-]+)/i.exec(url)?.[1] ?? ''
    return `${location.origin.replace('http', 'ws')}/api/console/?token=${token}`
}

// The guest gets every other key, Tab too.
function leave(event: KeyboardEvent) {
    if (event.key !== 'Escape' || !event.shiftKey) return
    event.stopPropagation()
    event.preventDefault()
    document.querySelector<HTMLElement>('.tabs [aria-current]')?.focus()
}

export function Screen({ server }: { server: Json }) {
    const box = useRef<HTMLDivElement>(null)
    const rfb = useRef<any>(null)
    const [error, setError] = useState<unknown>()
    const [state, setState] = useState<'connecting' | 'connected' | 'ended'>('connecting')
    const [tries, setTries] = useState(0)

    useEffect(() => {
        let gone = false
        const connect = async () => {
            const [{ default: RFB }, url] = await Promise.all([import('@novnc/novnc'), socketUrl(server, 'vnc', 'novnc')])
            if (gone || !box.current) return
            rfb.current = new RFB(box.current, url)
            rfb.current.scaleViewport = true
            rfb.current.addEventListener('connect', () => setState('connected'))
            rfb.current.addEventListener('disconnect', () => {
                if (gone) return
                rfb.current = null
                setState('ended')
            })
        }
        setState('connecting')
        setError(undefined)
        connect().catch(setError)
        return () => {
            gone = true
            rfb.current?.disconnect()
            rfb.current = null
        }
    }, [server.id, tries])
    return <section class="console" onKeyDownCapture={leave}>
        <div class="bar">
            <span role="status">{error ? '' : t(state)} <small>· {t('leaveConsole')}</small></span>
            <button data-action="@console.ctrlAltDel" onClick={() => rfb.current?.sendCtrlAltDel()} disabled={state !== 'connected'}>Ctrl+Alt+Del</button>
            <button data-action="@console.fullScreen" onClick={() => box.current?.requestFullscreen()}>{t('fullScreen')}</button>
            {(state === 'ended' || !!error) && <button class="main" data-action="@console.screenAgain" onClick={() => setTries(n => n + 1)}>{t('again')}</button>}
        </div>
        <Trouble error={error} />
        <div class="screen" ref={box} />
    </section>
}

// xterm.js writes its colours and sizes into <style> elements, which the security policy of the page refuses. Sheets made by
// script are allowed: what 'open' makes as such an element is one in disguise. Returns what takes them away again.
function withSheets(open: () => void): () => void {
    const make = document.createElement, ours: CSSStyleSheet[] = []
    document.createElement = (name: string, options?: ElementCreationOptions) => {
        const element = make.call(document, name === 'style' ? 'span' : name, options)
        if (name === 'style') {
            const sheet = new CSSStyleSheet()
            ours.push(sheet)
            element.hidden = true
            Object.defineProperty(element, 'textContent', { set: text => sheet.replaceSync(text) })
        }
        return element
    }
    try { open() } finally { document.createElement = make }
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, ...ours]
    return () => { document.adoptedStyleSheets = document.adoptedStyleSheets.filter(s => !ours.includes(s)) }
}

export function Serial({ server }: { server: Json }) {
    const box = useRef<HTMLDivElement>(null)
    const [error, setError] = useState<unknown>()
    const [state, setState] = useState<'connecting' | 'connected' | 'ended'>('connecting')
    const [tries, setTries] = useState(0)

    useEffect(() => {
        const undo: (() => void)[] = []
        let gone = false
        const connect = async () => {
            const [{ Terminal }, { FitAddon }, url] = await Promise.all([import('@xterm/xterm'), import('@xterm/addon-fit'), socketUrl(server, 'serial', 'serial')])
            if (gone || !box.current) return
            const terminal = new Terminal({ fontSize: 13, cursorBlink: true }), fit = new FitAddon()
            terminal.loadAddon(fit)
            undo.push(withSheets(() => terminal.open(box.current!)), () => terminal.dispose())
            const resized = new ResizeObserver(() => fit.fit())
            resized.observe(box.current)
            undo.push(() => resized.disconnect())
            terminal.focus()
            const socket = new WebSocket(url), bytes = new TextEncoder()
            socket.binaryType = 'arraybuffer'
            socket.onmessage = event => terminal.write(typeof event.data === 'string' ? event.data : new Uint8Array(event.data))
            socket.onopen = () => setState('connected')
            socket.onclose = () => { if (!gone) setState('ended') }
            terminal.onData(text => { if (socket.readyState === WebSocket.OPEN) socket.send(bytes.encode(text)) })
            undo.push(() => socket.close())
        }
        setState('connecting')
        setError(undefined)
        connect().catch(setError)
        return () => {
            gone = true
            for (const step of undo.reverse()) step()
        }
    }, [server.id, tries])
    return <section class="console" onKeyDownCapture={leave}>
        <div class="bar"><span role="status">{error ? '' : t(state)} <small>· {t('leaveConsole')}</small></span>
            {(state === 'ended' || !!error) && <button class="main" data-action="@console.serialAgain" onClick={() => setTries(n => n + 1)}>{t('again')}</button>}</div>
        <Trouble error={error} />
        <div class="terminal-box" ref={box} />
    </section>
}
