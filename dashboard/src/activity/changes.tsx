// The records that an entry's request has changed, with their old and new values.
import type { Change, Entry } from '../api/activity'
import { t } from '../base/words'

const opWords = {
    create: 'activity.op.create',
    update: 'activity.op.update',
    delete: 'activity.op.delete',
    write: 'activity.op.write',
    read: 'activity.op.read',
} as const

function valueOf({ op }: Change, field: NonNullable<Change['fields']>[number]): string {
    if (field.hidden) return t('activity.hidden')
    return op === 'update' ? `${field.old ?? '-'} → ${field.new ?? '-'}` : (field.new ?? field.old ?? '')
}

const headOf = (change: Change): string =>
    t(opWords[change.op], {
        what: `${change.kind} ${change.name ?? change.id ?? ''}`,
        owner: change.owner ?? t('activity.somebody'),
    })

export const Changes = ({ changes, omitted }: Entry) => (
    <>
        {changes?.map((change, index) => (
            <div key={index}>
                <strong>{headOf(change)}</strong>
                {change.fields?.map(field => (
                    <div key={field.field}>
                        {field.field}: {valueOf(change, field)}
                    </div>
                ))}
            </div>
        ))}
        {omitted && <p class="caution">{t('activity.omitted', { count: omitted })}</p>}
    </>
)
