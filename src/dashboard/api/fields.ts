/** The subset of JSON Schema that describes API results. */
export interface Schema {
  readonly type?: string | readonly string[]
  readonly description?: string | undefined
  readonly $ref?: string
  readonly items?: Schema
  readonly properties?: Fields
  readonly additionalProperties?: Schema
  readonly allOf?: readonly Schema[]
}

/** The schemas of an object's fields, by field name. */
export type Fields = Readonly<Record<string, Schema>>

/** Creates the schema of a field. Give a description if the field's name is not self-explanatory. */
type FieldSchemaFactory = (description?: string) => Schema

export const text: FieldSchemaFactory = (description) => ({ type: 'string', description })
export const count: FieldSchemaFactory = (description) => ({ type: 'integer', description })
export const decimal: FieldSchemaFactory = (description) => ({ type: 'number', description })
export const booleanField: FieldSchemaFactory = (description) => ({ type: 'boolean', description })
export const texts: FieldSchemaFactory = (description) => listOf(text(), description)

export function listOf(items: Schema, description?: string): Schema {
  return { type: 'array', items, description }
}

/** Returns a reference to a named schema in the OpenAPI document's components. */
export function ref(name: string): Schema {
  return { $ref: `#/components/schemas/${name}` }
}

/**
 * Returns the schema of an object.
 * @param base the name of a schema that the object extends
 */
export function objectOf(properties: Fields, base?: string): Schema {
  const own = { type: 'object', properties }
  return base === undefined ? own : { allOf: [ref(base), own] }
}

/** Returns several fields of the same type, without descriptions. */
export function undescribedFields(field: FieldSchemaFactory, ...names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, field()]))
}

/** Returns the schemas of a timestamp's three fields (local, ISO, milliseconds), as `timeCells` creates them. */
export function timeFields(name: string, about: string): Fields {
  return {
    [name]: text(`${about}, in the time zone of the server. Empty if there is none`),
    [`${name}Iso`]: { type: ['string', 'null'], description: `${name} in ISO 8601, with its zone` },
    [`${name}Ms`]: { type: ['integer', 'null'], description: `${name} in ms since 1970` },
  }
}
