// admin/project-removal.tsx - removing a project with all that it owns.
import { number } from '../base/format'
import { go, link } from '../base/route'
import { t } from '../base/words'
import { change } from '../operator/cluster'
import type { Question } from '../ui/dialog'
import { grantNames } from './grants'
import { type Labelled, titled } from './identity'

const PAUSE_MS = 500

interface Owned {
    kind: string
    count: number
    names: string[]
}

interface Removal {
    state: 'checking' | 'running' | 'refused' | 'stopped' | 'done' | 'none'
    obstacles: string[]
}

async function ownedBy(id: string): Promise<string[]> {
    const { owned } = await change<{ owned: Owned[] }>('/projects/owned', { project: id })
    return owned.map(({ kind, count, names }) => {
        const some = names.length ? ` (${names.join(', ')}${count > names.length ? ', …' : ''})` : ''
        return `${kind}: ${number(count)}${some}`
    })
}

// The server's job goes on when nobody waits any more.
async function removeAll(id: string, signal: AbortSignal) {
    let removal = await change<Removal>('/projects/removal', { project: id })
    while (removal.state === 'checking' || removal.state === 'running') {
        await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
        signal.throwIfAborted()
        removal = await change<Removal>('/projects/removal-state', { project: id })
    }
    if (removal.state !== 'done')
        throw new Error(
            `${t(removal.state === 'refused' ? 'admin.removalRefused' : 'admin.notRemoved')} ${removal.obstacles.join('; ')}`,
        )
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
