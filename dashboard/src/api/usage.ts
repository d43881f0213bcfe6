// A month's usage (docs/api/cluster.md). Amounts are by meter, and a cost is null while there are no prices.
export interface Used {
    amounts: Record<string, number | undefined>
    cost: number | null
}

export interface ProjectMonth extends Used {
    id: string
    name: string
    domain: string
    deleted: boolean
    days: (Used & { day: string })[]
}

export interface Meter {
    name: string
    unit: string
    amount: number
    price: number | null
}

export interface UsageMonth {
    month: string
    since: string
    until: string
    currency: string
    cost: number | null
    meters: Meter[]
    projects: ProjectMonth[]
}
