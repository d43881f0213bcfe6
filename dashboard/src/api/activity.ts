// Responses of admin/activity.
export interface Change {
    op: 'create' | 'update' | 'delete' | 'write' | 'read'
    kind: string
    id?: string
    name?: string
    project?: string
    owner?: string
    fields?: { field: string; old?: string; new?: string; hidden?: boolean }[]
}

export interface Entry {
    id: string
    time: string
    kind: string
    action: string
    result: string
    user?: string
    user_id?: string
    project?: string
    project_id?: string
    address?: string
    subject?: string
    name?: string
    step?: string
    service?: string
    request?: string
    request_id?: string
    detail?: string
    changes?: Change[]
    omitted?: number
}

export interface Job {
    action: string
    subject: string
    name?: string
    project_id?: string
    state: string
    progress: string
    percent?: number
    reason?: string
    bytes?: number
    replicas_left?: number
    cancellable: boolean
}

export interface ActivityPage {
    entries: Entry[]
    next: string | null
    running: Job[]
    complete: boolean
}
