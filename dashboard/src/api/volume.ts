// Responses of the volume service (proxy/block/api).
import type { Specs } from './common'

export interface Stored {
    id: string
    name: string | null
    status: string
    size: number // GiB
    created_at: string
}

export interface Volume extends Stored {
    bootable: 'true' | 'false'
    multiattach: boolean
    volume_type: string | null
}
export interface Snapshot extends Stored {
    volume_id: string
}
export interface Backup extends Stored {
    volume_id: string
    fail_reason: string | null
    is_incremental: boolean
    has_dependent_backups: boolean
    'ringstack:target'?: string
    'ringstack:own_disk'?: boolean // Of a server's own disk or an image, so volume_id names no volume.
    'ringstack:verifying'?: boolean
    'ringstack:verified_at'?: string
}

export interface VolumeType {
    id: string
    name: string
    description: string | null
    is_public: boolean
    extra_specs: Specs
}
export interface VolumeTypeAccess {
    project_id: string
}

// Empty for a type without encryption.
export interface Encryption {
    provider?: string
}
