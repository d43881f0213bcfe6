// admin/projects.tsx - projects, and who may work in them.
import { link } from '../base/route'
import { session } from '../base/session'
import { t } from '../base/words'
import { amount, listUsage, measures } from '../operator/usage'
import type { Question } from '../ui/dialog'
import { Button, Head } from '../ui/parts'
import { type Action, Table } from '../ui/table'
import { Detail, Enabled, removeAndLeave } from './detail'
import { grantNames, Grants } from './grants'
import { descriptionField, type Labelled, labelOf, nameField, titled, update, useAll } from './identity'
import { removalQuestion } from './project-removal'
import { askTeam } from './team'

const isOther = (project: Labelled<'project'>): boolean => project.id !== session.value!.project!.id

// The other services don't hear of a deletion. Usage can't be counted while drives are down, which must not bar it.
async function leftovers(project: Labelled<'project'>) {
    const usage = await listUsage().then(
        rows => rows.find(row => row.id === project.id),
        () => undefined,
    )
    const held = usage
        ? measures
              .filter(({ key }) => usage[key])
              .map(({ key, word, unit }) => `${t(word)} ${amount(usage[key], unit)}`)
        : []
    return (
        <p class="caution">
            {t('admin.leftovers')} {held.length > 0 && t('admin.stillHas', { things: held.join(', ') })}
        </p>
    )
}

const deleteQuestion = (project: Labelled<'project'>): Question => ({
    title: titled('delete', project.label),
    button: 'delete',
    danger: true,
    typed: project.name,
    removes: async () => [project.label, ...(await grantNames('project', project.id)), t('admin.projectCredentials')],
    preview: () => leftovers(project),
    submit: () => removeAndLeave('project', project),
})

const actions: Action<Labelled<'project'>>[] = [
    {
        id: '@projects.edit',
        word: 'admin.edit',
        form: project => ({
            title: titled('admin.edit', project.label),
            button: 'save',
            fields: [nameField(project.name), descriptionField(project.description)],
            submit: values => update('project', project.id, values),
        }),
    },
    {
        id: '@projects.disable',
        word: 'admin.disable',
        when: p => p.enabled && isOther(p),
        sure: true,
        keeps: 'admin.disableProjectText',
        run: p => update('project', p.id, { enabled: false }),
    },
    {
        id: '@projects.enable',
        word: 'admin.enable',
        when: p => !p.enabled,
        run: p => update('project', p.id, { enabled: true }),
    },
    { id: '@projects.delete', word: 'delete', when: isOther, form: deleteQuestion },
    { id: '@projects.remove', word: 'admin.removeAll', when: isOther, form: removalQuestion },
]

function AllProjects() {
    const live = useAll('project'),
        names = new Map(live.data?.map(project => [project.id, project.name]))
    return (
        <>
            <Head title={t('admin.projects')}>
                <Button action="@projects.create" word="admin.createProject" create onClick={askTeam} />
            </Head>
            <Table
                name="projects"
                live={live}
                id={p => p.id}
                title={labelOf}
                href={p => link('projects', p.id)}
                actions={actions}
                empty="none"
                columns={[
                    { word: 'name', value: labelOf, wide: true },
                    { word: 'state', value: p => String(p.enabled), show: p => <Enabled thing={p} /> },
                    { word: 'admin.parent', value: p => names.get(p.parent_id), minor: true },
                    { word: 'description', value: p => p.description, minor: true },
                ]}
            />
        </>
    )
}

export function Projects({ path: [id] }: { path: string[] }) {
    if (!id) return <AllProjects />
    return (
        <Detail
            kind="project"
            word="project"
            id={id}
            actions={actions}
            facts={project => [
                ['state', <Enabled thing={project} />],
                ['admin.quotas', <a href={link('quotas', project.id)}>{t('admin.showQuotas')}</a>],
            ]}
        >
            {project => <Grants subject="project" thing={project} />}
        </Detail>
    )
}
