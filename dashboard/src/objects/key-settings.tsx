// A new S3 key with all that a client needs, and settings that can be pasted.
import { useState } from 'preact/hooks'
import { Authority } from '../account/authority'
import { connection, S3_CLIENTS, S3_REGION, type S3Key } from '../account/files'
import { useLive } from '../base/live'
import { t } from '../base/words'
import { Trouble } from '../ui/notices'
import { Copy, Facts } from '../ui/parts'

// AWS's rules, as s3_bucket_name_valid() has them.
const BUCKET_NAME = /^(?=.{3,63}$)[a-z\d]+((-+|\.)[a-z\d]+)*$/
const RESERVED_NAME = /^(\d+\.){3}\d+$|^(xn--|sthree-|amzn-s3-demo-)|(-s3alias|--ol-s3|\.mrap|--x-s3)$/

export function BucketNameCaution({ name }: { name?: string }) {
    const isRefused = !!name && (!BUCKET_NAME.test(name) || RESERVED_NAME.test(name))
    return <div role="status">{isRefused && <p class="caution">{t('bucketNameRefused')}</p>}</div>
}

// The key shows even while the catalog cannot be read, since its secret may never show again.
export function KeySettings({ access, secret, bucket }: S3Key) {
    const { data: to, error } = useLive('connection', connection)
    const [client, setClient] = useState(Object.keys(S3_CLIENTS)[0])
    return (
        <div class="secrets roomy" aria-busy={!to && !error}>
            <Facts
                facts={[
                    ['account.endpoint', to && <Copy text={to.s3Url} />],
                    ['account.accessKey', <Copy text={access} />],
                    ['account.secretKey', <Copy text={secret} />],
                    ['targets.region', <Copy text={S3_REGION} />],
                    ['saved.bucket', bucket && <Copy text={bucket} />],
                    ['keyAddressing', t('keyPathStyle')],
                ]}
            />
            <BucketNameCaution name={bucket} />
            <Trouble error={error} />
            <label class="field">
                {t('keySettingsFor')}
                <select
                    name="client"
                    data-action="@keySettings.client"
                    value={client}
                    onChange={event => setClient(event.currentTarget.value)}
                >
                    {Object.keys(S3_CLIENTS).map(name => (
                        <option key={name}>{name}</option>
                    ))}
                </select>
            </label>
            {to && <Copy key={client} text={S3_CLIENTS[client](to, { access, secret, bucket })} block />}
            <Authority service="s3" />
        </div>
    )
}
