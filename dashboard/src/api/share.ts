// Responses of the share service (compute/share).
import type { Stored } from './volume'

export interface Share extends Stored {
    access_rules_status: string
    encrypted: boolean
    fault: string | null
    mount_command: string | null
    share_type_name: string
}
export interface ShareSnapshot extends Stored {
    share_id: string
}
export interface ShareRule {
    id: string
    access_to: string
    access_level: 'rw' | 'ro'
    state: string
}
export interface ExportLocation {
    path: string
}
