// Changes that need several requests, of which a service may refuse any.

// Sends a request, and notes the one that takes it back.
export type Step = (change: () => Promise<unknown>, undo: () => Promise<unknown>) => Promise<void>

// If a step fails, the earlier ones are taken back, the last first. 'undos' take back what was done before.
export async function undoable(
    work: (step: Step) => Promise<unknown>,
    ...undos: (() => Promise<unknown>)[]
): Promise<void> {
    try {
        await work(async (change, undo) => {
            await change()
            undos.unshift(undo)
        })
    } catch (error) {
        for (const undo of undos) await undo().catch(() => {})
        throw error
    }
}

export interface Members {
    list: () => Promise<string[]>
    add: (id: string) => Promise<unknown>
    remove: (id: string) => Promise<unknown>
}

// Additions go first, since those are what a service refuses.
export async function setMembers(step: Step, { list, add, remove }: Members, wanted: string[]) {
    const before = await list()
    for (const id of wanted.filter(one => !before.includes(one)))
        await step(
            () => add(id),
            () => remove(id),
        )
    for (const id of before.filter(one => !wanted.includes(one)))
        await step(
            () => remove(id),
            () => add(id),
        )
}
