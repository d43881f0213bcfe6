// base/words.ts - every text that a person reads, in the languages of words/. tests/dashboard/words_test.py finds what is missing.
import accessEn from '../words/access.en.json'
import accessKo from '../words/access.ko.json'
import activityEn from '../words/activity.en.json'
import activityKo from '../words/activity.ko.json'
import adminEn from '../words/admin.en.json'
import adminKo from '../words/admin.ko.json'
import frameEn from '../words/frame.en.json'
import frameKo from '../words/frame.ko.json'
import networksEn from '../words/networks.en.json'
import networksKo from '../words/networks.ko.json'
import objectsEn from '../words/objects.en.json'
import objectsKo from '../words/objects.ko.json'
import operatorEn from '../words/operator.en.json'
import operatorKo from '../words/operator.ko.json'
import recoveryEn from '../words/recovery.en.json'
import recoveryKo from '../words/recovery.ko.json'
import serversEn from '../words/servers.en.json'
import serversKo from '../words/servers.ko.json'
import sharesEn from '../words/shares.en.json'
import sharesKo from '../words/shares.ko.json'
import targetsEn from '../words/targets.en.json'
import targetsKo from '../words/targets.ko.json'
import commonEn from '../words/en.json'
import commonKo from '../words/ko.json'
import { remember, remembered, Store } from './store'

const en = { ...commonEn, ...accessEn, ...activityEn, ...adminEn, ...frameEn, ...networksEn, ...objectsEn, ...operatorEn, ...recoveryEn, ...serversEn, ...sharesEn, ...targetsEn }
const ko = { ...commonKo, ...accessKo, ...activityKo, ...adminKo, ...frameKo, ...networksKo, ...objectsKo, ...operatorKo, ...recoveryKo, ...serversKo, ...sharesKo, ...targetsKo }

export type Word = keyof typeof en
export type Language = 'en' | 'ko'
export const languages: Record<Language, string> = { en: 'English', ko: '한국어' }
const tables: Record<Language, Record<Word, string>> = { en, ko }

const first = remembered('language') ?? navigator.language.slice(0, 2)
export const language = new Store<Language>(first in tables ? first as Language : 'en')
export function speak(next: Language) {
    remember('language', next)
    document.documentElement.lang = next
    language.set(next)
}
document.documentElement.lang = language.value

// t('uploaded', { name: 'x' }) puts 'x' in the place of {name}.
export function t(word: Word, values: Record<string, string | number> = {}): string {
    return tables[language.value][word].replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole))
}

export const isWord = (name: string): name is Word => name in en

// The names and texts of the words that begin with 'group' and a dot.
export const wordsOf = (group: string): [string, string][] =>
    Object.entries(tables[language.value]).filter(([word]) => word.startsWith(group + '.')).map(([word, text]) => [word.slice(group.length + 1), text])

// A state or kind that a service names, such as 'ACTIVE': as we call it, or else as it comes.
export function known(group: 'state', name: string | null | undefined): string {
    const word = `${group}.${(name ?? '').toLowerCase()}`
    return word in en ? t(word as Word) : name ?? ''
}
