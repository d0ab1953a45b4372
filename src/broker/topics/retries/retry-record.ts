import { MqError } from '../../../base/errors.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'

const properties = new PropertyScan()

/** Scans a record that the store has checked. Undefined if its lengths are wrong. */
export function scanned(source: Buffer, at = 0, into = new RecordScan()): RecordScan | undefined {
  into.readChecked(source, at)
  return into.isPlaced ? into : undefined
}

/** The result is valid until the next call. A record with more properties than a scan can hold has none. */
export function propertiesOf({ buffer, propertiesAt, propertiesEnd }: RecordScan): PropertyScan {
  try {
    properties.read(buffer, propertiesAt, propertiesEnd)
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    properties.read(buffer, propertiesAt, propertiesAt)
  }
  return properties
}

export function propertyOf(record: RecordScan, name: string): string | undefined {
  return propertiesOf(record).optionalText(name)
}
