// admin/specs.ts - what flavors and volume types have in common: extra specs, and the projects that may use a private one.
import { call, get } from '../api/client'
import type { Specs } from '../api/common'
import type { Service } from '../base/api'
import type { Step } from '../base/steps'
import { t } from '../base/words'
import type { Field } from '../ui/form'
import { optionsOf } from './identity'

// From this microversion on, Nova checks the names and values that it knows.
const VALIDATING = { headers: { 'OpenStack-API-Version': 'compute 2.86' } }

export const specsText = (specs: Specs | undefined): string =>
    Object.entries(specs ?? {})
        .map(([key, value]) => `${key}=${value}`)
        .join(', ')
export const visibilityText = (isPublic: boolean): string => t(isPublic ? 'admin.public' : 'admin.private')

// New values go first: if the service refuses them, nothing has been removed.
export async function setSpecs(step: Step, service: Service, path: string, wanted: Specs) {
    const before = (await get<{ extra_specs: Specs }>(service, path)).extra_specs
    const post = (extra_specs: Specs, options = {}) => call(service, 'POST', path, { extra_specs }, options)
    const remove = (key: string) => call(service, 'DELETE', `${path}/${encodeURIComponent(key)}`)
    const restore = (key: string) => (Object.hasOwn(before, key) ? post({ [key]: before[key] }) : remove(key))
    const changes = Object.entries(wanted).filter(([key, value]) => before[key] !== value)
    if (changes.length)
        await step(
            () => post(Object.fromEntries(changes), service === 'compute' ? VALIDATING : {}),
            () => Promise.all(changes.map(([key]) => restore(key))),
        )
    for (const key of Object.keys(before).filter(one => !Object.hasOwn(wanted, one)))
        await step(
            () => remove(key),
            () => restore(key),
        )
}

export const publicField = (initial: boolean): Field => ({
    name: 'public',
    word: 'admin.forAll',
    kind: 'check',
    initial,
})
export const projectsField = (initial?: string[]): Field => ({
    name: 'projects',
    word: 'admin.allowedProjects',
    kind: 'checks',
    options: optionsOf('project'),
    initial,
    when: values => !values.public,
})
