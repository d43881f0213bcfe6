// areas/home.tsx - the pages above the groups of the navigation.
import { Account } from '../account/account'
import { Jobs } from '../activity/jobs'
import { Activity } from '../activity/log'
import { AllProjects } from '../admin/all-projects'
import type { Page } from '../base/page'
import { Alerts } from '../pages/alerts'
import { Overview } from '../pages/overview'
import { Search } from '../pages/search'
import { UsageHistory } from '../pages/usage-history'

export const home: Page[] = [
    { path: 'overview', word: 'overview', icon: 'overview', key: 'o', show: Overview },
    { path: 'search', word: 'search', icon: 'search', key: 'g', allProjects: '', show: Search },
    { path: 'all-projects', word: 'allProjects', icon: 'folder', admin: true, show: AllProjects },
    { path: 'activity', word: 'activity.page', icon: 'history', show: Activity },
    { path: 'jobs', word: 'jobs.page', icon: 'play', show: Jobs },
    { path: 'alerts', word: 'alerts.page', icon: 'alert', show: Alerts },
    { path: 'usage-history', word: 'ops.usageHistory', icon: 'chart', show: UsageHistory },
    { path: 'account', word: 'account.title', icon: 'user', unscoped: true, key: 'a', show: Account },
]
