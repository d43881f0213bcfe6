// Responses of the identity service (identity/api).

export interface Ref {
    id: string
    name: string
}

// Domains and global roles are in no domain.
export interface QualifiedRef extends Ref {
    domain?: Ref
}

export interface Domain extends Ref {
    domain_id?: null
    description: string
    enabled: boolean
}
export interface Group extends Ref {
    domain_id: string
    description: string
}
export interface Project extends Ref {
    domain_id: string
    description: string
    enabled: boolean
    parent_id: string
}
export interface Role extends Ref {
    domain_id: string | null
    description: string | null
}
export interface User extends Ref {
    domain_id: string
    enabled: boolean
    description?: string
    email?: string
    default_project_id?: string
    options?: {
        multi_factor_auth_enabled?: boolean
        multi_factor_auth_rules?: string[][]
        multi_factor_auth_self_service?: boolean
    }
}

export interface RoleInference {
    prior_role: Ref
    implies: Ref[]
}

// With include_names. A scope with neither project nor domain is the system.
export type RoleAssignment = {
    role: QualifiedRef
    scope: { project?: QualifiedRef; domain?: Ref; 'OS-INHERIT:inherited_to'?: 'projects' }
} & ({ user: QualifiedRef; group?: undefined } | { user?: undefined; group: QualifiedRef })

export interface Endpoint {
    interface: 'public' | 'internal' | 'admin'
    region_id: string
    url: string
}
export interface CatalogEntry {
    type: string
    endpoints: Endpoint[]
}

export interface ProjectToken {
    user: Required<QualifiedRef>
    project: Required<QualifiedRef>
    catalog: CatalogEntry[]
}

export interface Ec2Credential {
    access: string
    secret: string
    tenant_id: string
}

export interface ApplicationCredential extends Ref {
    project_id: string
    roles: Ref[]
    expires_at: string | null
}

// The secret is sent only once.
export interface NewApplicationCredential extends ApplicationCredential {
    secret: string
}

interface LimitKey {
    id: string
    resource_name: string
    region_id: string | null
}
export interface RegisteredLimit extends LimitKey {
    default_limit: number
}
export interface ProjectLimit extends LimitKey {
    resource_limit: number
}
