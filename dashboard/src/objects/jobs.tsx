// Deletions and renames that the server runs as jobs: it checks every object first, and needs no tab to finish.
import { call, get } from '../api/client'
import type { ObjectJob, ObjectJobRequest } from '../api/object-store'
import { ApiError } from '../base/api'
import { number } from '../base/format'
import { changed, useLive } from '../base/live'
import { t, type Word } from '../base/words'
import { ask } from '../ui/dialog'
import { perform, Trouble } from '../ui/notices'
import { Button } from '../ui/parts'

const JOBS = '/v1/jobs'
const FIRST_PAUSE_MS = 30
const LAST_PAUSE_MS = 500
const STATE_WORDS: Record<ObjectJob['state'], Word> = {
    checking: 'jobChecking',
    running: 'jobRunning',
    done: 'jobRunning',
    refused: 'jobRefused',
    stopped: 'jobStopped',
}

// The jobs that a dialog of this tab shows.
const awaited = new Set<string>()

const hasEnded = (job: ObjectJob): boolean => job.state !== 'checking' && job.state !== 'running'
const dropJob = (job: ObjectJob, query = ''): Promise<unknown> =>
    call('object-store', 'DELETE', `${JOBS}/${job.id}${query}`)
const statusOf = (job: ObjectJob): string =>
    `${job.reason} ${t(STATE_WORDS[job.state], { done: number(job.done), all: number(job.total) })}`.trim()

// A proxy that restarts does not end the job.
async function readAgain(job: ObjectJob): Promise<ObjectJob> {
    try {
        return (await get<{ job: ObjectJob }>('object-store', `${JOBS}/${job.id}`)).job
    } catch (error) {
        if (error instanceof ApiError && error.status >= 400 && error.status < 500) throw error
        return job
    }
}

// After 'signal', a job that is still checking is cancelled. One that has begun to change objects goes on.
export async function runJob(
    request: ObjectJobRequest,
    progress?: (share: number) => void,
    signal?: AbortSignal,
): Promise<void> {
    let { job } = await call<{ job: ObjectJob }>('object-store', 'POST', JOBS, request)
    awaited.add(job.id)
    try {
        for (let pause = FIRST_PAUSE_MS; !hasEnded(job); pause = Math.min(2 * pause, LAST_PAUSE_MS)) {
            if (signal?.aborted) await dropJob(job, '?only=checking')
            signal?.throwIfAborted()
            await new Promise(resolve => setTimeout(resolve, pause))
            job = await readAgain(job)
            progress?.(Math.min(1, job.done / (job.total || 1)))
        }
        // A record that stays is only shown once more.
        if (job.state === 'done' || !signal?.aborted) await dropJob(job).catch(() => {})
    } finally {
        awaited.delete(job.id)
    }
    if (job.state !== 'done') throw new Error(statusOf(job))
}

function titleOf(job: ObjectJob): string {
    const subject = job.name ? `${job.bucket}/${job.name}` : job.bucket
    return job.to ? `${t('rename')}: ${subject} → ${job.to}` : `${t('delete')}: ${subject}`
}

function closeJob(job: ObjectJob) {
    if (hasEnded(job)) perform(() => dropJob(job))
    else ask({ title: titleOf(job), text: t('jobStopText'), button: 'stop', danger: true, submit: () => dropJob(job) })
}

// The user's jobs that no dialog shows, as after a tab was closed.
export function ObjectJobs() {
    const { data } = useLive<ObjectJob[]>(
        'object jobs',
        async (signal, before) => {
            const { jobs } = await get<{ jobs: ObjectJob[] }>('object-store', JOBS, signal)
            const ended = (old: ObjectJob) => !hasEnded(old) && jobs.some(job => job.id === old.id && hasEnded(job))
            if (before?.some(ended)) setTimeout(changed)
            return jobs
        },
        jobs => !jobs.every(hasEnded),
    )
    return (
        <>
            {data
                ?.filter(job => job.state !== 'done' && !awaited.has(job.id))
                .map(job => (
                    <div class="card uploading" key={job.id}>
                        <div class="bar">
                            <span>{titleOf(job)}</span>
                            <Button
                                action="@objects.closeJob"
                                word={hasEnded(job) ? 'close' : 'stop'}
                                onClick={() => closeJob(job)}
                            />
                        </div>
                        {hasEnded(job) ? <Trouble error={new Error(statusOf(job))} /> : <small>{statusOf(job)}</small>}
                    </div>
                ))}
        </>
    )
}
