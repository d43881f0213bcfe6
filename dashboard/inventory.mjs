// dashboard/inventory.mjs - prints, as JSON, what the browser tests must cover: every action and page in src/, and the faults
// that would hide one from this list. tests/web/gate.py compares it with what the tests did.
import { parse } from '@babel/parser'
import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const SOURCE = fileURLToPath(new URL('src/', import.meta.url))
const ACTION_ID = /^@[a-z][\w-]*\.[\w.-]+$/i
const PRESSES = ['onClick', 'onDblClick', 'onSubmit', 'onDrop']
const EDITS = ['onChange', 'onInput']
const FORM_CONTROLS = ['ui/form.tsx', 'ui/pairs.tsx']   // Their edits take effect when the form is submitted.

const actions = {}, pages = {}, faults = []

function* sources(folder = '') {
    for (const entry of readdirSync(SOURCE + folder, { withFileTypes: true })) {
        if (entry.isDirectory()) yield* sources(`${folder}${entry.name}/`)
        else if (/(?<!\.d)\.tsx?$/.test(entry.name)) yield folder + entry.name
    }
}

function* nodes(node) {
    if (typeof node.type === 'string') yield node
    if (node.type === 'TSLiteralType') return
    for (const child of Object.values(node)) {
        if (child && typeof child === 'object') yield* nodes(child)
    }
}

// Whether a user can do something with this HTML element.
function isControl(element, file) {
    const tag = element.name.name ?? ''
    if (!/^[a-z]/.test(tag)) return false
    const attribute = name => element.attributes.find(a => a.name?.name === name)
    if (PRESSES.some(attribute)) return true
    return EDITS.some(attribute) && !FORM_CONTROLS.includes(file)
}

function inspect(node, file) {
    const place = `${file}:${node.loc.start.line}`
    if (node.type === 'StringLiteral' && ACTION_ID.test(node.value)) {
        if (actions[node.value]) faults.push(`${place}: ${node.value} is also at ${actions[node.value]}`)
        actions[node.value] = place
    }
    if (node.type === 'TemplateLiteral' && node.quasis[0].value.raw.startsWith('@')) {
        faults.push(`${place}: an action's id must be a plain string`)
    }
    if (node.type === 'JSXOpeningElement' && isControl(node, file) && !node.attributes.some(a => a.name?.name === 'data-action')) {
        faults.push(`${place}: <${node.name.name}> has a handler and no data-action`)
    }
    if (file.startsWith('areas/') && node.type === 'ObjectProperty' && node.key.name === 'path' && node.value.type === 'StringLiteral') {
        pages[node.value.value] = place
    }
}

for (const file of sources()) {
    const plugins = file.endsWith('x') ? ['typescript', 'jsx'] : ['typescript']
    const { program } = parse(readFileSync(SOURCE + file, 'utf8'), { sourceType: 'module', plugins })
    for (const node of nodes(program)) inspect(node, file)
}
console.log(JSON.stringify({ actions, pages, faults }, null, 1))
