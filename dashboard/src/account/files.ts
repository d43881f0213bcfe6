// account/files.ts - settings for clients: openrc, clouds.yaml and those of S3 clients.
import { call } from '../api/client'
import type { Endpoint, ProjectToken } from '../api/identity'
import { saveText, shellQuote } from '../base/save'
import { session } from '../base/session'

// What clients need to know of this cloud and this session.
export interface Connection extends Pick<ProjectToken, 'user' | 'project'> {
    authUrl: string
    s3Url: string
    region: string
    authCa?: Ca
    s3Ca?: Ca
}
// The cloud's own CA.
interface Ca {
    file: string
    pem: string
}
export interface Secret {
    id: string
    secret: string
}

// Undefined: a client of this URL needs none.
async function caOf(url: string): Promise<Ca | undefined> {
    if (!url.startsWith('https:')) return undefined
    const host = new URL(url).hostname.replace(/[[\]]/g, '')
    const answer = await fetch('/ca.pem?host=' + encodeURIComponent(host))
    if (answer.status !== 200) return undefined
    return { file: `ca-${host.replace(/[^\w.-]/g, '-')}.pem`, pem: await answer.text() }
}

export async function connection(): Promise<Connection> {
    const { token } = await call<{ token: ProjectToken }>('identity', 'GET', '/auth/tokens', undefined, {
        headers: { 'X-Subject-Token': session.value!.token },
    })
    const endpoint = (type: string): Endpoint | undefined =>
        token.catalog.find(s => s.type === type)?.endpoints.find(e => e.interface === 'public')
    const identity = endpoint('identity')!
    const s3Url = endpoint('s3')?.url ?? ''
    const [authCa, s3Ca] = await Promise.all([caOf(identity.url), caOf(s3Url)])
    return {
        authUrl: identity.url,
        s3Url,
        authCa,
        s3Ca,
        region: identity.region_id,
        user: token.user,
        project: token.project,
    }
}

function authOf(
    { authUrl, user, project }: Connection,
    credential?: Secret,
): [type: string, auth: Record<string, string>] {
    if (credential)
        return [
            'v3applicationcredential',
            {
                auth_url: authUrl,
                application_credential_id: credential.id,
                application_credential_secret: credential.secret,
            },
        ]
    return [
        'password',
        {
            auth_url: authUrl,
            username: user.name,
            user_domain_name: user.domain.name,
            project_name: project.name,
            project_domain_name: project.domain.name,
        },
    ]
}

const exports = (values: Record<string, string>): string =>
    Object.entries(values)
        .map(([name, value]) => `export ${name}=${shellQuote(value)}\n`)
        .join('')

const CA_FOLDER = '.config/ringstack'

// Saves the CA on the client's machine, and names it.
const trust = (variable: string, ca?: Ca): string =>
    ca
        ? `export ${variable}="$HOME/${CA_FOLDER}/${ca.file}"\nmkdir -p "$HOME/${CA_FOLDER}"\n` +
          `grep -qsF ${shellQuote(ca.pem.split('\n')[1])} "$${variable}" || printf %s ${shellQuote(ca.pem)} >"$${variable}"\n`
        : ''

// Those of another openrc would get in the way.
const UNSET =
    'unset OS_CLOUD OS_TOKEN OS_USERNAME OS_USER_ID OS_PASSWORD OS_USER_DOMAIN_NAME OS_USER_DOMAIN_ID OS_PROJECT_NAME OS_PROJECT_ID \\\n' +
    '    OS_PROJECT_DOMAIN_NAME OS_PROJECT_DOMAIN_ID OS_TENANT_NAME OS_TENANT_ID OS_APPLICATION_CREDENTIAL_ID OS_APPLICATION_CREDENTIAL_SECRET\n'
const ASK_PASSWORD =
    'printf \'Password of %s: \' "$OS_USERNAME" >&2\nIFS= read -rs OS_PASSWORD\necho >&2\nexport OS_PASSWORD\n'

export function openrc(to: Connection, credential?: Secret): string {
    const [type, auth] = authOf(to, credential)
    const settings = { auth_type: type, identity_api_version: '3', region_name: to.region, ...auth }
    return (
        '# In bash or zsh:  . ./openrc\n' +
        UNSET +
        exports(
            Object.fromEntries(Object.entries(settings).map(([name, value]) => ['OS_' + name.toUpperCase(), value])),
        ) +
        trust('OS_CACERT', to.authCa) +
        (credential ? '' : ASK_PASSWORD)
    )
}

// A JSON string is also one in YAML, JavaScript and Python.
const quoted = (text: string): string => JSON.stringify(text)

export function cloudsYaml(to: Connection, credential?: Secret): string {
    const [type, auth] = authOf(to, credential)
    return [
        '# Put this in ~/.config/openstack/, and use it with: openstack --os-cloud ringstack',
        'clouds:',
        '  ringstack:',
        `    auth_type: ${type}`,
        '    identity_api_version: 3',
        `    region_name: ${quoted(to.region)}`,
        ...(to.authCa
            ? [
                  '    # Download this file from the dashboard, and correct the path if you put it elsewhere.',
                  `    cacert: ${quoted(`~/${CA_FOLDER}/${to.authCa.file}`)}`,
              ]
            : []),
        '    auth:',
        ...Object.entries(auth).map(([name, value]) => `      ${name}: ${quoted(value)}`),
        '',
    ].join('\n')
}

export const saveOpenrc = async (credential?: Secret) => saveText('openrc', openrc(await connection(), credential))
export const saveCloudsYaml = async (credential?: Secret) =>
    saveText('clouds.yaml', cloudsYaml(await connection(), credential))

export interface S3Key {
    access: string
    secret: string
    bucket?: string // The only one that the key reaches.
}

// It is accepted whichever S3 region the cloud has.
export const S3_REGION = 'us-east-1'

// The JavaScript SDK reads only AWS_REGION, and boto3 only AWS_DEFAULT_REGION.
export const s3Environment = (to: Connection, key: S3Key): string =>
    'unset AWS_SESSION_TOKEN\n' +
    exports({
        AWS_ACCESS_KEY_ID: key.access,
        AWS_SECRET_ACCESS_KEY: key.secret,
        AWS_ENDPOINT_URL: to.s3Url,
        AWS_REGION: S3_REGION,
        AWS_DEFAULT_REGION: S3_REGION,
    }) +
    trust('AWS_CA_BUNDLE', to.s3Ca)

// Before version 2.13, aws ignores AWS_ENDPOINT_URL.
const forAws = (to: Connection, key: S3Key): string =>
    s3Environment(to, key) +
    `aws --endpoint-url "$AWS_ENDPOINT_URL" s3 ls${key.bucket ? ' ' + shellQuote('s3://' + key.bucket) : ''}\n`

function forRclone({ s3Url, s3Ca }: Connection, { access, secret, bucket }: S3Key): string {
    // A remote of the same name would be replaced.
    const remote = 'ringstack-' + access.slice(-6).toLowerCase()
    const settings = Object.entries({
        provider: 'Other',
        endpoint: s3Url,
        region: S3_REGION,
        access_key_id: access,
        secret_access_key: secret,
        force_path_style: true,
        no_check_bucket: !!bucket, // The check tries to create the bucket.
    }).map(([name, value]) => shellQuote(`${name}=${value}`))
    // Debian 12's rclone fails while AWS_CA_BUNDLE is set.
    const rclone = s3Ca ? 'AWS_CA_BUNDLE= rclone --ca-cert "$RINGSTACK_CA"' : 'rclone'
    return (
        trust('RINGSTACK_CA', s3Ca) +
        `rclone config create ${shellQuote(remote)} s3 ${settings.join(' \\\n    ')} >/dev/null\n` +
        `${rclone} lsf ${shellQuote(`${remote}:${bucket ?? ''}`)}\n`
    )
}

const lines = (...all: (string | undefined)[]): string => all.filter(line => line !== undefined).join('\n') + '\n'

const forJavaScript = ({ s3Url, s3Ca }: Connection, { access, secret, bucket }: S3Key): string =>
    lines(
        '// npm install @aws-sdk/client-s3, and save this as s3.mjs',
        'import { S3 } from "@aws-sdk/client-s3"',
        '',
        'const s3 = new S3({',
        `    endpoint: ${quoted(s3Url)},`,
        `    region: ${quoted(S3_REGION)},`,
        '    forcePathStyle: true,',
        `    credentials: { accessKeyId: ${quoted(access)}, secretAccessKey: ${quoted(secret)} },`,
        s3Ca && `    requestHandler: { httpsAgent: { ca: ${quoted(s3Ca.pem)} } },`,
        '})',
        `console.log(await s3.${bucket ? `listObjectsV2({ Bucket: ${quoted(bucket)} })` : 'listBuckets({})'})`,
    )

const forBoto = ({ s3Url, s3Ca }: Connection, { access, secret, bucket }: S3Key): string =>
    lines(
        s3Ca && 'import pathlib',
        'import boto3',
        'from botocore.config import Config',
        '',
        s3Ca &&
            lines(
                `ca = pathlib.Path.home() / ${quoted(`${CA_FOLDER}/${s3Ca.file}`)}`,
                'ca.parent.mkdir(parents=True, exist_ok=True)',
                `ca.write_text(${quoted(s3Ca.pem)})`,
            ),
        's3 = boto3.client(',
        '    "s3",',
        `    endpoint_url=${quoted(s3Url)},`,
        `    region_name=${quoted(S3_REGION)},`,
        `    aws_access_key_id=${quoted(access)},`,
        `    aws_secret_access_key=${quoted(secret)},`,
        '    config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),',
        s3Ca && '    verify=str(ca),',
        ')',
        `print(s3.${bucket ? `list_objects_v2(Bucket=${quoted(bucket)})` : 'list_buckets()'})`,
    )

// Each text works on a machine that has only the client, and ends with a listing.
export const S3_CLIENTS: Record<string, (to: Connection, key: S3Key) => string> = {
    aws: forAws,
    rclone: forRclone,
    JavaScript: forJavaScript,
    'Python (boto3)': forBoto,
}
