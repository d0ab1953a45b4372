// The body of the response to an `AdminCall`.

import { MqError } from '../../base/errors.ts'

export function encodeJsonReport(report: object): Buffer {
  return Buffer.from(JSON.stringify(report))
}

/** @throws MqError badBody */
export function decodeJsonReport<Report>(body: Buffer): Report {
  try {
    return JSON.parse(body.toString())
  } catch (cause) {
    throw new MqError('badBody', 'the report of the broker is not JSON', { cause })
  }
}
