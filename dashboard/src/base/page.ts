// base/page.ts - what an area tells the frame about its pages.
import { type ComponentType, createContext } from 'preact'
import type { IconName } from '../ui/parts'
import type { Service } from './api'
import type { Word } from './words'

export interface Page {
    path: string
    word: Word
    icon: IconName
    needs?: Service // Hidden unless the catalog has this service.
    admin?: boolean // Hidden without the admin role.
    unscoped?: boolean // Also works before a project is chosen.
    tabOf?: Word // Pages with the same word are tabs under one entry of the navigation.
    allProjects?: string // The tab of #/all-projects to which an admin's list links.
    key?: string // Opens it after 'g'.
    show: ComponentType<{ path: string[] }>
}

// The page in view, and its tabs.
export const PageInView = createContext<{ path: string; tabs: Page[]; allProjects?: string }>({ path: '', tabs: [] })

// A group in the navigation.
export interface Area {
    word: Word
    folded?: boolean
    pages: Page[]
}

// Names something a user can do, as '@page.verb'. dashboard/inventory.mjs collects these literals for the browser tests.
export type ActionId = `@${string}.${string}`
