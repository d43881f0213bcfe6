// Responses of the Swift API.

export interface StoragePolicy {
    name: string
    default?: boolean
}
export interface Info {
    swift: { policies: StoragePolicy[] }
}

export interface ListedObject {
    subdir?: undefined
    name: string
    bytes: number
    content_type: string
    last_modified: string
    version_id?: string // Only in a listing of versions, as is is_latest.
    is_latest?: boolean
}

export type ListingEntry = ListedObject | { subdir: string }

export interface ObjectJobRequest {
    action: 'delete-object' | 'delete-folder' | 'delete-bucket' | 'rename-object' | 'rename-folder'
    bucket: string
    name?: string
    to?: string
    version?: string
}

export interface ObjectJob extends Required<ObjectJobRequest> {
    id: string
    state: 'checking' | 'running' | 'done' | 'refused' | 'stopped'
    reason: string
    total: number
    done: number
}
