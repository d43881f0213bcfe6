// The running jobs: of the whole cloud for an admin, else of the project.
import { projectNames } from '../admin/identity'
import type { Job } from '../api/activity'
import { call, get } from '../api/client'
import { bytes, number } from '../base/format'
import { useLive } from '../base/live'
import { explainReason } from '../base/refusal'
import { isAdmin, mayChange } from '../base/session'
import { known, t, type Word } from '../base/words'
import { change } from '../operator/cluster'
import { withBeneath } from '../pages/narrow'
import { Head, State } from '../ui/parts'
import { type Action, type Column, Table } from '../ui/table'
import { getActivity } from './find'

const JOBS_MAX = 2000 // As in admin/activity/running.c.

async function abortMigration(server: string) {
    const path = `/servers/${server}/migrations`
    const { migrations } = await get<{ migrations: { id: number }[] }>('compute', path)
    if (!migrations.length) throw new Error(t('jobs.ended'))
    await call('compute', 'DELETE', `${path}/${migrations[0].id}`)
}

interface Kind {
    word: Word
    cancel?: { text: Word; may: () => boolean; run: (subject: string) => Promise<unknown> }
}

const kinds: Record<string, Kind> = {
    server: { word: 'server', cancel: { text: 'jobs.migrationText', may: isAdmin, run: abortMigration } },
    image: { word: 'image' },
    volume: { word: 'volume' },
    share: { word: 'jobs.share' },
    snapshot: { word: 'snapshot' },
    backup: {
        word: 'jobs.backup',
        cancel: {
            text: 'jobs.backupText',
            may: mayChange,
            run: id => call('volume', 'POST', `/backups/${id}/action`, { 'ringstack-cancel': {} }),
        },
    },
    'recovery point': {
        word: 'jobs.point',
        cancel: {
            text: 'jobs.backupText',
            may: mayChange,
            run: id => call('compute', 'POST', `/recovery-points/${id}/cancel`),
        },
    },
    restore: {
        word: 'jobs.restore',
        cancel: {
            text: 'jobs.restoreText',
            may: mayChange,
            run: id => call('compute', 'POST', `/restores/${id}/cancel`),
        },
    },
    drain: {
        word: 'jobs.drain',
        cancel: { text: 'jobs.drainText', may: isAdmin, run: host => change('/hosts/drain', { host, on: false }) },
    },
    rebalance: { word: 'jobs.rebalance' },
}

const nameOf = (job: Job): string => job.name ?? job.subject
const cancelOf = (job: Job): Kind['cancel'] => (job.cancellable ? kinds[job.action]?.cancel : undefined)

const cancel: Action<Job> = {
    id: '@jobs.cancel',
    word: 'jobs.cancel',
    when: job => !!cancelOf(job)?.may(),
    form: job => ({
        title: `${t('jobs.cancel')}: ${nameOf(job)}`,
        text: t(cancelOf(job)!.text),
        button: 'jobs.cancel',
        danger: true,
        submit: () => cancelOf(job)!.run(job.subject),
    }),
}

function progressOf(job: Job) {
    if (job.percent !== undefined)
        return (
            <>
                {job.percent}%<progress value={job.percent} max={100} aria-label={t('progress')} />
            </>
        )
    return job.replicas_left === undefined ? (
        bytes(job.bytes)
    ) : (
        <span class="sentence">{t('jobs.replicasLeft', { count: number(job.replicas_left) })}</span>
    )
}

const kindColumn: Column<Job> = {
    word: 'kind',
    value: job => (kinds[job.action] ? t(kinds[job.action].word) : job.action),
    minor: true,
}
const reasonColumn: Column<Job> = {
    word: 'jobs.reason',
    value: job => explainReason(job.reason),
    wide: true,
    minor: true,
}

export function Jobs() {
    const live = useLive(
        'jobs',
        async signal => (await getActivity({ limit: '1' }, signal)).running,
        jobs => jobs.length > 0,
    )
    const names = useLive('project names', async signal => (isAdmin() ? projectNames(signal) : undefined)).data
    const project: Column<Job> = {
        word: 'project',
        value: job => names?.get(job.project_id ?? '') ?? job.project_id,
        minor: true,
    }
    return (
        <>
            <Head title={t('jobs.page')} />
            {live.data?.length === JOBS_MAX && <p class="caution">{t('jobs.cut', { count: JOBS_MAX })}</p>}
            <Table
                name="jobs"
                live={live}
                id={job => `${job.subject} ${job.action}`}
                title={nameOf}
                actions={[cancel]}
                empty="jobs.none"
                columns={[
                    withBeneath({ word: 'name', value: nameOf, wide: true }, kindColumn, reasonColumn),
                    kindColumn,
                    ...(isAdmin() ? [project] : []),
                    {
                        word: 'state',
                        value: job => known('state', job.state),
                        show: job => <State state={job.state} task={job.state} />,
                    },
                    { word: 'progress', value: job => job.percent, show: progressOf },
                    reasonColumn,
                ]}
            />
        </>
    )
}
