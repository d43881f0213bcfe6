// account/authority.tsx - offers the cloud's own CA, where clients need it.
import { useLive } from '../base/live'
import { saveText } from '../base/save'
import { t } from '../base/words'
import { Button } from '../ui/parts'
import { connection } from './files'

export function Authority({ service }: { service: 'auth' | 's3' }) {
    const { data } = useLive('connection', connection)
    const ca = service === 's3' ? data?.s3Ca : data?.authCa
    if (!ca) return null
    return (
        <>
            <p class="note">{t('account.caText')}</p>
            <p>
                <Button action="@account.ca" word="account.ca" icon="down" onClick={() => saveText(ca.file, ca.pem)} />
            </p>
        </>
    )
}
