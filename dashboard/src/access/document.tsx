// Policy documents: those of the usual cases, and an editor that checks any other while it is typed.
import type { ComponentChildren } from 'preact'
import { t, type Word } from '../base/words'
import { iamList } from '../objects/iam'
import { textOf } from '../objects/s3'
import type { Field } from '../ui/form'
import './access.css'

const READ = ['GetObject', 'GetObjectVersion', 'GetObjectAttributes', 'GetObjectTagging']
const UPLOAD = ['PutObject', 'PutObjectTagging', 'AbortMultipartUpload', 'ListMultipartUploadParts']
const LIST = ['ListBucket', 'ListBucketVersions']
const LOCATE = ['GetBucketLocation', 'GetBucketVersioning']

// Old versions stay out of reach of DeleteObject, so versioning protects against each of these.
export const USUAL_CASES: Record<string, { word: Word; objects: string[]; lists: boolean }> = {
    read: { word: 'access.read', objects: READ, lists: true },
    write: { word: 'access.write', objects: [...READ, ...UPLOAD, 'DeleteObject'], lists: true },
    add: { word: 'access.add', objects: [...READ, ...UPLOAD], lists: true },
    upload: { word: 'access.upload', objects: UPLOAD, lists: false },
}

const FINDINGS: Record<string, Word> = {
    UnknownAction: 'access.unknownAction',
    NeedsObject: 'access.needsObject',
    NeedsBucket: 'access.needsBucket',
    NeedsAll: 'access.needsAll',
    PrefixOfObject: 'access.prefixOfObject',
    RegionInResource: 'access.regionInResource',
    UnknownBucket: 'access.unknownBucket',
    NeedsVersion: 'access.needsVersion',
}

// A name must not act as a wildcard or a variable.
const literal = (name: string): string => name.replace(/[*?$]/g, '${$&}')

// Also from the forms "s3://BUCKET/folder/" and "folder/*".
export const folderOf = (typed: string): string =>
    typed
        .trim()
        .replace(/^s3:\/\/[^/]*|(^|\/)\*$/g, '')
        .replace(/^\/+|\/+$/g, '')

// Undoes what a web page or a word processor does to JSON, unless the text is valid as it is.
export function unpasted(text: string): string {
    const plain = text
        .replace(/[\ufeff\u200b]/g, '')
        .replace(/\p{Zs}/gu, ' ')
        .replace(/[“”„]/g, '"')
    const isJson = (candidate: string) => {
        try {
            return !!(JSON.parse(candidate) as unknown)
        } catch {
            return false
        }
    }
    return isJson(text) ? text : plain
}

// Without 'buckets', the policy covers all. It then takes no folder, since a bucket's wildcard also fits a slash.
export function usualPolicy(usual: string, buckets: string[] | undefined, folder: string): string {
    const { objects, lists } = USUAL_CASES[usual]
    const path = folderOf(folder)
    const below = path ? `${literal(path)}/*` : '*'
    const arns = (buckets?.map(literal) ?? ['*']).map(name => 'arn:aws:s3:::' + name)
    const allow = (Sid: string, actions: string[], Resource: string[], Condition?: object) => ({
        Sid,
        Effect: 'Allow',
        Action: actions.map(action => 's3:' + action),
        Resource,
        Condition,
    })
    const objectArns = arns.map(arn => `${arn}/${below}`)
    const Statement = [
        allow('Objects', objects, objectArns),
        allow('Buckets', LOCATE, arns),
        ...(lists ? [allow('Listing', LIST, arns, path ? { StringLike: { 's3:prefix': below } } : undefined)] : []),
        // The KMS keys of just these objects, and only through S3. An upload in parts decrypts too.
        {
            Sid: 'Encryption',
            Effect: 'Allow',
            Action: objects.includes('PutObject') ? ['kms:Decrypt', 'kms:GenerateDataKey'] : ['kms:Decrypt'],
            Resource: '*',
            Condition: {
                StringLike: {
                    'kms:ViaService': 's3.*',
                    'kms:EncryptionContext:aws:s3:arn': [...objectArns, ...arns], // With a bucket key, it is the bucket's.
                },
            },
        },
    ]
    return JSON.stringify({ Version: '2012-10-17', Statement }, null, 2)
}

export const documentField = (initial: string): Field => ({
    name: 'policy',
    word: 'iamDocument',
    kind: 'area',
    required: true,
    initial,
})

export function PolicyText({ text }: { text: string }) {
    return (
        <pre class="policy-text" tabIndex={0} role="group" aria-label={t('iamDocument')}>
            {text}
        </pre>
    )
}

export const editor = () => <div class="roomy policy-editor" />

// For a question's preview. An invalid document is thrown as the server's refusal.
export async function checkDocument(text: string): Promise<ComponentChildren> {
    const findings = await iamList('GetPolicyFindings', { PolicyDocument: unpasted(text) }, 'member')
    if (!findings.length) return <p class="note">{t('access.valid')}</p>
    return findings.map((finding, i) => (
        <p key={i} class="caution">
            {t(FINDINGS[textOf(finding, 'Code')], {
                number: textOf(finding, 'Statement'),
                text: textOf(finding, 'Text'),
            })}
        </p>
    ))
}
