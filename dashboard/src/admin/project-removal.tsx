// admin/project-removal.tsx - removing a project with all that it owns.
import { number } from '../base/format'
import { go, link } from '../base/route'
import { t } from '../base/words'
import { change } from '../operator/cluster'
import type { Question } from '../ui/dialog'
import { grantNames } from './grants'
import { type Labelled, titled } from './identity'

const PAUSE_MS = 500
const IDLE_ROUNDS_MAX = 1200

interface Owned {
    kind: string
    count: number
    names: string[]
}

interface Round {
    done: boolean
    again: boolean
    backing_up?: boolean
    removed: number
    obstacles: string[]
}

async function ownedBy(id: string): Promise<string[]> {
    const { owned } = await change<{ owned: Owned[] }>('/projects/owned', { project: id })
    return owned.map(({ kind, count, names }) => {
        const some = names.length ? ` (${names.join(', ')}${count > names.length ? ', …' : ''})` : ''
        return `${kind}: ${number(count)}${some}`
    })
}

async function removeAll(id: string, signal: AbortSignal) {
    for (let idle = 0; !signal.aborted; idle++) {
        const round = await change<Round>('/projects/remove', { project: id })
        if (round.done) break
        if (round.removed || round.backing_up) idle = 0
        if (!round.again || idle >= IDLE_ROUNDS_MAX)
            throw new Error([t('admin.notRemoved'), ...round.obstacles].join(' '))
        await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
    }
    if (location.hash === link('projects', id)) go('projects')
}

export const removalQuestion = (project: Labelled<'project'>): Question => ({
    title: titled('admin.removeAll', project.label),
    text: t('admin.removeAllText'),
    button: 'delete',
    danger: true,
    typed: project.name,
    removes: async () => [
        project.label,
        ...(await ownedBy(project.id)),
        ...(await grantNames('project', project.id)),
        t('admin.projectCredentials'),
    ],
    submit: (_values, _progress, signal) => removeAll(project.id, signal),
})
