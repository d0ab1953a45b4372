import { MqError } from '../../../base/errors.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'

const properties = new PropertyScan()

/** Scans a record that the store has checked. Undefined if its lengths are wrong. */
export function scanCheckedRecord(source: Buffer, at = 0, into = new RecordScan()): RecordScan | undefined {
  into.readChecked(source, at)
  return into.hasValidLayout ? into : undefined
}

/** Scans a record's properties, valid until the next call. The scan is empty if the record has too many. */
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
