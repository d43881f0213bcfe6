// Responses of compute/backup.
export interface Saved {
    id: string
    name: string
    status: string
    fail_reason: string | null
    source_type: 'server' | 'volume'
    source_id: string
    method: 'backup' | 'snapshot'
    target: string | null
}

export interface RecoveryPoint extends Saved {
    source_name: string
    keep_until: string | null
    taken_at: string | null
    created_at: string
    disks: { size: number }[] // GiB
}

export type Keep = `keep_${'last' | 'hourly' | 'daily' | 'weekly' | 'monthly' | 'yearly'}`
export interface Schedule extends Saved, Record<Keep, number> {
    source_name: string | null // null: the source was deleted.
    protection: boolean
    every: string
    at: string
    enabled: boolean
    running_point_id: string | null
    next_run_at: string | null
    succeeded_at: string | null
}

export type SourceType = 'server' | 'volume' | 'image' | 'bucket'
export interface AnyBackup extends Omit<Saved, 'source_type'> {
    source_type: SourceType
    source_name: string
    source_deleted_at: string | null
    taken_at: string | null
    keep_until: string | null
    verified_at: string | null
    verifying: boolean
    restorable: boolean
    bytes: number
}

export interface BackupObject {
    name: string
    type: 'object' | 'prefix'
    size: number | null
    modified_at: string | null
}

export interface BackupObjectPage {
    objects: BackupObject[]
    next: string | null
    damaged: boolean
}

export interface Restore {
    source_type: SourceType | 'project' | null
    restored_bytes?: number // These two only of a bucket, an image or a project.
    missing?: string[]
    id: string
    name: string
    status: string
    fail_reason: string | null
    server_id: string | null
    volume_ids: string[]
    notes: string[]
    created_at: string
}

export interface PointFilesystems {
    status: 'starting' | 'ready'
    filesystems: { name: string; type: string; label: string; size: number | null }[]
}

export interface PointFile {
    name: string
    quoted_name: string
    type: 'file' | 'directory' | 'link' | 'other'
    size: number
    modified_at: string | null
}

export interface PointFilePage {
    files: PointFile[]
    more: boolean
}
