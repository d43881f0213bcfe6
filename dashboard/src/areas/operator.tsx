// areas/operator.tsx - the pages for those who run the machines.
import type { Area } from '../base/page'
import { Clusters } from '../pages/cluster'

export const operator: Area = {
    word: 'cluster',
    folded: true,
    pages: [
        { path: 'cluster', word: 'cluster', icon: 'cluster', admin: true, key: 'c', show: Clusters },
    ],
}
