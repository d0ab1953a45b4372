import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { KafkaRecordCursor } from '../../../protocol/batch/kafka-record-cursor.ts'
import { StoredForm } from '../../../protocol/batch/stored-form.ts'
import { parseProperties } from '../../../protocol/message/message-properties.ts'
import type { StoredMessage } from '../../../protocol/model/dialect.ts'
import { recordBytesOf, type TestRecord } from '../test-kit/test-batches.ts'
import { contentOf, propertiesOfKey } from './dialect-records.ts'

const RUNS = { seed: 1, numRuns: 200 }
const form = new StoredForm()

const bytes = fc
  .oneof(
    fc.constantFrom('', 'a', 'b', 'TAGS', 'KEYS', 'a b', '\0'.repeat(25_000)),
    fc.string(),
    fc.uint8Array(),
  )
  .map((each) => Buffer.from(each))

function storedOf(record: TestRecord): StoredMessage {
  const encoded = recordBytesOf([record])
  const walk = new KafkaRecordCursor().begin(encoded, 0, encoded.length, 1)
  walk.next()
  form.set(walk)
  return {
    properties: parseProperties(form.properties.toString('utf8', 0, form.propertiesEnd)),
    body: () => form.body.subarray(form.bodyAt, form.bodyEnd),
  }
}

describe('the records of the Kafka dialect', () => {
  it('have the key, the value and the headers that were produced', () => {
    const field = fc.option(bytes)
    const headers = fc.array(fc.tuple(fc.constantFrom('', 'a', 'b', 'ü', 'TAGS', 'KEYS'), field))
    const property = fc.property(field, field, headers, (key, value, given) => {
      // the null header gives each record extras
      const record = { key, value, headers: [['first', null] as const, ...given] }
      const { properties, ...content } = contentOf(storedOf(record)) ?? assert.fail()
      assert.deepEqual(content, record)
      assert.deepEqual(
        properties.filter(([name]) => name !== 'KEYS'),
        [],
      )
    })
    fc.assert(property, RUNS)
  })

  it('store a key as a produced one is stored', () => {
    const property = fc.property(
      bytes.filter(({ length }) => length < 1000),
      (key) => {
        assert.deepEqual(propertiesOfKey(key), Object.fromEntries(storedOf({ key, value: 'v' }).properties))
      },
    )
    fc.assert(property, RUNS)
  })

  it('keep the body if the extras are invalid', () => {
    const body = Buffer.from('plain')
    const property = fc.property(
      fc.constantFrom('0', '1', '2', '3', ''),
      fc.oneof(fc.string(), fc.base64String(), fc.integer()),
      (flags, rest) => {
        const properties = new Map([['TERN_RECORD', flags + rest]])
        assert.deepEqual(contentOf({ properties, body: () => body })?.value, body)
      },
    )
    fc.assert(property, RUNS)
  })
})
