import { MqError } from '../../../../../base/errors.ts'
import type { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import { checkedTable } from '../../../model/rules/value-checks.ts'
import type { MessageProperties } from '../../../model/types/message-format.ts'
import { PROPERTIES, type Property } from '../../codec/properties.ts'
import { tableAt } from './json-input.ts'

export function readMessageProperties(fields: JsonFields): MessageProperties {
  const given = PROPERTIES.filter(({ name }) => fields.has(jsonName(name)))
  return Object.fromEntries(given.map(({ name, type }) => [name, readProperty(fields, jsonName(name), type)]))
}

export function propertiesJson(properties: MessageProperties): object {
  return Object.fromEntries(Object.entries(properties).map(([name, value]) => [jsonName(name), value]))
}

function readProperty(fields: JsonFields, name: string, type: Property['type']): unknown {
  if (type === 'table') return checkedTable(name, tableAt(fields, name))
  if (type === 'shortstr') return fields.text(name)
  const value = fields.integer(name)
  if (value >= 0 && (type !== 'octet' || value <= 255)) return value
  throw new MqError('invalidParameter', `the property ${name} is out of range, got ${value}`)
}

function jsonName(name: string): string {
  return name.replace(/[A-Z]/g, '_$&').toLowerCase()
}
