import type { Option, OptionTable } from '../option.ts'

/** The JSON Schema of an option. */
export function schemaOf({ about, fallback, form }: Option<unknown>): object {
  // Only a command-line flag can be repeated, so drop that sentence from the API description.
  const description = about.replace(/\. Can be repeated$/, '')
  const initial = fallback === undefined ? {} : { default: fallback }
  if (form === '' || form === '<true|false>') return { type: 'boolean', description, ...initial }
  if (form === '<n>') return { type: 'integer', description, ...initial }
  return { type: 'string', description, ...initial, ...(!form.startsWith('<') && { enum: form.split('|') }) }
}

type ObjectSchema = Record<string, unknown> & { readonly required: readonly string[] }

/** The JSON Schema of an object with these options. */
export function objectSchemaOf(options: OptionTable): ObjectSchema {
  const entries = Object.entries(options)
  return {
    type: 'object',
    properties: Object.fromEntries(entries.map(([name, option]) => [name, schemaOf(option)])),
    required: entries.filter(([, { isRequired }]) => isRequired).map(([name]) => name),
    additionalProperties: false,
  }
}
