import type { Endpoint } from '../../base/host.ts'
import type { JsonFields } from './json-fields.ts'

/** @throws MqError badBody */
export function readEndpoint(fields: JsonFields): Endpoint {
  return { host: fields.text('host'), port: fields.integer('port') }
}
