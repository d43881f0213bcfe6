// The activity log: of the whole cloud for an admin, else of the project.
import { useRef, useState } from 'preact/hooks'
import type { Entry } from '../api/activity'
import { usePaged } from '../base/paged'
import { link } from '../base/route'
import { isAdmin, session } from '../base/session'
import { language, t } from '../base/words'
import { withBeneath } from '../pages/narrow'
import { tell } from '../ui/dialog'
import { Facts, Head } from '../ui/parts'
import { type Column, Table } from '../ui/table'
import { Changes } from './changes'
import { findEntries, type Found, resultOf } from './find'
import { sentenceOf } from './sentence'
import { results } from './vocabulary'

const Result = (e: Entry) => <span class={`state ${results[e.result]?.[1] ?? 'still'}`}>{resultOf(e)}</span>

const timeOf = ({ time }: Entry): string =>
    new Intl.DateTimeFormat(language.value, { dateStyle: 'short', timeStyle: 'medium' }).format(new Date(time))
const actionOf = ({ action, step }: Entry): string => (step ? `${action} ${step}` : action)

const showDetails = (e: Entry) =>
    tell(
        sentenceOf(e),
        <Facts
            facts={[
                ['time', timeOf(e)],
                ['action', actionOf(e)],
                ['result', <Result key="result" {...e} />],
                ['activity.user', [e.user, e.user_id].filter(Boolean).join(' ')],
                ['project', [e.project, e.project_id].filter(Boolean).join(' ')],
                ['address', e.address],
                ['name', e.name],
                ['id', e.subject],
                ['activity.request', e.request],
                ['activity.requestId', e.request_id],
                ['activity.detail', e.detail],
                ['activity.changes', e.changes && <Changes key="changes" {...e} />],
            ]}
        />,
    )

const timeColumn: Column<Entry> = { word: 'time', value: timeOf, minor: true }
const sentenceColumn: Column<Entry> = {
    word: 'activity.what',
    value: sentenceOf,
    show: e => (
        <span class="sentence" title={sentenceOf(e)}>
            {sentenceOf(e)}
        </span>
    ),
    wide: true,
}

const columns = (): Column<Entry>[] => [
    timeColumn,
    withBeneath(sentenceColumn, timeColumn),
    { word: 'result', value: resultOf, show: e => <Result {...e} /> },
    ...(isAdmin() ? [{ word: 'project' as const, value: (e: Entry) => e.project ?? e.project_id, minor: true }] : []),
    { word: 'address', value: e => e.address, minor: true },
]

export function Activity() {
    const [latest, setLatest] = useState<Found>()
    const last = useRef<Record<string, Found>>({})
    const live = usePaged<Entry>('activity ' + language.value, async (marker, find, signal) => {
        const search = JSON.stringify([session.value?.project?.id, language.value, marker, find])
        const found = await findEntries(marker, find, signal, last.current[search])
        last.current = { [search]: found }
        setLatest(found)
        return { rows: found.entries, next: found.next ?? undefined }
    })
    return (
        <>
            <Head title={t('activity.page')}>
                {!!latest?.running.length && (
                    <a class="button" href={link('jobs')}>
                        {t('activity.running')} ({latest.running.length})
                    </a>
                )}
            </Head>
            {latest && !latest.complete && <p class="caution">{t('activity.incomplete')}</p>}
            {latest?.unfinished && <p class="caution">{t('activity.unfinished')}</p>}
            <Table
                name="activity"
                live={live}
                byWords
                id={e => e.id}
                title={e => e.name ?? e.action}
                empty="activity.empty"
                columns={columns()}
                actions={[{ id: '@activity.details', word: 'activity.detail', go: showDetails }]}
            />
        </>
    )
}
