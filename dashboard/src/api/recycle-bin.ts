// The responses of compute/recycle/api.c.
export interface BinSettings {
    enabled: boolean
    space_short: boolean
}

export interface BinEntry {
    id: string
    type: 'server' | 'volume'
    name: string
    project_id: string
    status: 'restorable' | 'incomplete' | 'erasing' | 'evicted'
    deleted_at: string
    expires_at: string | null
}

export interface BinRestore {
    notes: string[]
}
