// The answers of /machine-imports (compute/import).
export interface FileRange {
    file: number
    offset: number
    size: number
}

export interface ImportPlan {
    status: 'planned' | 'uploading' | 'waiting' | 'completed'
    name: string
    vcpus: number
    ram: number
    flavor: string
    firmware: string
    tpm: string
    uefi_variables?: string
    uefi_variables_slot?: string
    disks: {
        slot: string
        file: string
        bus: string
        controller?: string
        size: number
        bytes: number
        uploaded: boolean
    }[]
    interfaces: { slot: string; source_network: string; mac_address: string; model: string }[]
    notes: string[]
    warnings?: string[]
    problems: string[]
    begun: boolean
    message?: string
    upload?: { image_id: string; ranges: FileRange[]; sparse?: boolean }
    server_id?: string
}

export type ImportAnswer = { import: ImportPlan | { read: FileRange; reads?: FileRange[] } }
