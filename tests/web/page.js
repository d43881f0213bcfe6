// Runs in every page of the browser under test: finds elements in one round trip, and records which actions were pressed.
(() => {
    const RECORD = 'test.pressed'
    const visible = element => element.checkVisibility({ visibilityProperty: true })
    const all = css => [...document.querySelectorAll(css)]
    let requests = 0

    const record = id => {
        const pressed = new Set(JSON.parse(localStorage.getItem(RECORD) ?? '[]')).add(id)
        localStorage.setItem(RECORD, JSON.stringify([...pressed]))
    }

    // An action that opens a question counts once that question is submitted.
    const press = event => {
        const element = event.target.closest?.('[data-action]')
        const edited = element?.matches('input, select, textarea, label:has(input)')
        if (!element || element.matches('form') || (event.type === 'click' && edited)) return
        if (event.type !== 'click' && event.type !== 'drop' && !edited) return
        const id = element.dataset.action, before = all('dialog form')
        setTimeout(() => {
            const question = all('dialog form').find(form => !before.includes(form))
            if (question) question.dataset.askedBy ??= id
            else record(id)
        })
    }
    for (const type of ['click', 'input', 'change', 'drop']) addEventListener(type, press, true)
    addEventListener('submit', ({ target }) => [target.dataset.action, target.dataset.askedBy].filter(Boolean).forEach(record), true)

    const plainFetch = window.fetch
    window.fetch = (...args) => {
        requests++
        return plainFetch(...args).finally(() => requests--)
    }

    window.test = {
        pressed: () => new Promise(done => setTimeout(() => done(JSON.parse(localStorage.getItem(RECORD) ?? '[]')))),
        // Dialogs come after pages in the document, so the last one is on top.
        find: (css, text) => all(css).findLast(e => visible(e) && (text === null || (e.innerText ?? e.textContent).trim() === text)),
        rows(name) {
            const rows = all('.rows tbody tr[data-id]'), exact = rows.filter(row => row.dataset.title === name)
            return exact.length ? exact : rows.filter(row => row.innerText.trim().startsWith(name))
        },
        offered: () => all('[data-action]').filter(visible).map(e => e.dataset.action),
        loaded: () => !requests && !document.querySelector('[aria-busy=true]'),
        // Whatever forces the page or a dialog to scroll sideways.
        overflowing: () => [document.documentElement, ...all('main, dialog')].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.tagName),
        async violations(css) {
            const options = { resultTypes: ['violations'], iframes: false, preload: false, rules: window.test.lesserRules() }
            const { violations } = await window.axe.run(css ? all(css).at(-1) : document, options)
            return violations.filter(v => v.impact === 'serious' || v.impact === 'critical')
                .flatMap(v => v.nodes.slice(0, 3).map(node => `${v.id}: ${node.html.slice(0, 160)}: ${node.failureSummary}`))
        },
        // Rules that cannot give a serious finding are not worth their time.
        lesserRules: () => Object.fromEntries(window.axe._audit.rules.filter(rule => rule.impact === 'minor' || rule.impact === 'moderate')
            .map(rule => [rule.id, { enabled: false }])),
    }
})()
