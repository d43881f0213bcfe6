// ui/choices.tsx - language and theme; this browser remembers them.
import { useState } from 'preact/hooks'
import { remember, remembered } from '../base/store'
import { language, type Language, languages, speak, t, type Word } from '../base/words'

const themes: Record<string, Word> = { auto: 'themeAuto', light: 'themeLight', dark: 'themeDark' }
const dress = (theme: string) => { document.documentElement.dataset.theme = theme }
dress(remembered('theme') ?? 'auto')

export function Choices() {
    const [theme, setTheme] = useState(remembered('theme') ?? 'auto')
    const choose = (next: string) => {
        setTheme(next)
        remember('theme', next)
        dress(next)
    }
    return <div class="choices">
        <select data-action="@frame.language" aria-label={t('language')} value={language.value} onChange={event => speak(event.currentTarget.value as Language)}>
            {Object.entries(languages).map(([code, name]) => <option key={code} value={code}>{name}</option>)}
        </select>
        <select data-action="@frame.theme" aria-label={t('theme')} value={theme} onChange={event => choose(event.currentTarget.value)}>
            {Object.entries(themes).map(([name, word]) => <option key={name} value={name}>{t(word)}</option>)}
        </select>
    </div>
}
