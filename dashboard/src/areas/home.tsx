// areas/home.tsx - the pages above the groups of the navigation.
import type { Page } from '../base/page'
import { Overview } from '../pages/overview'

export const home: Page[] = [
    { path: 'overview', word: 'overview', icon: 'overview', key: 'o', show: Overview },
]
