import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { BatchError } from '../../../../protocol/batch/batch-error.ts'
import { KafkaRecordCursor } from '../../../../protocol/batch/kafka-record-cursor.ts'
import { RecordContent } from '../../../../protocol/batch/record-content.ts'
import { StoredForm, storedSizeUpperBound } from '../../../../protocol/batch/stored-form.ts'
import { COMPRESSION_FLAGS, compressBody } from '../../../../protocol/message/message-body.ts'
import {
  PropertyName,
  parseProperties,
  propertiesText,
} from '../../../../protocol/message/message-properties.ts'
import { RecordDraft } from '../../../../protocol/message/record-draft.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { PLAIN_BODY_BYTES_MAX } from '../../../../protocol/model/body-limits.ts'
import { contentOf, recordBytesOf, type TestRecord } from '../../test-kit/test-batches.ts'

interface Message {
  readonly body: Buffer
  readonly properties: ReadonlyMap<string, string>
  readonly sysFlag?: number
}

const form = new StoredForm()
const content = new RecordContent()

/** The message as a RocketMQ client sees it. */
function messageOf(record: TestRecord): Message {
  const bytes = recordBytesOf([record])
  const walk = new KafkaRecordCursor().begin(bytes, 0, bytes.length, 1)
  walk.next()
  form.set(walk)
  const properties = form.properties.subarray(0, form.propertiesEnd)
  assert.ok(isUtf8(properties))
  assert.ok(properties.length < 31 * 1024, 'a retry has room')
  assert.ok(properties.length + form.bodyEnd - form.bodyAt <= storedSizeUpperBound(walk))
  return {
    body: Buffer.from(form.body.subarray(form.bodyAt, form.bodyEnd)),
    properties: parseProperties(properties.toString()),
  }
}

/** What a fetch makes of a message. */
function fetched({ body, properties, sysFlag = 0 }: Message): Buffer {
  const text = Buffer.from(propertiesText(properties))
  const draft = Object.assign(new RecordDraft(), {
    ...{ bornHost: Buffer.alloc(8), storeHost: Buffer.alloc(8), topic: Buffer.from('t'), sysFlag },
    ...{ body, bodyEnd: body.length, properties: text, propertiesEnd: text.length },
  })
  const stored = Buffer.alloc(draft.bytes)
  draft.put(stored, 0, 0)
  const scan = new RecordScan()
  assert.equal(scan.read(stored, 0, stored.length, 0), 'message')
  const target = Buffer.alloc(content.read(scan))
  assert.equal(content.put(target, 0), target.length)
  return target
}

function assertKept(record: TestRecord): Message {
  const message = messageOf(record)
  assert.deepEqual(fetched(message), contentOf(record))
  return message
}

describe('the stored form of a record', () => {
  it('has KEYS, properties and a body for plain text', () => {
    const headers = [
      ['TAGS', 'paid'],
      ['__TypeId__', 'Größe 4\n'],
    ] as const
    const { body, properties } = assertKept({ key: 'order-ü', value: 'v', headers })
    assert.equal(body.toString(), 'v')
    assert.deepEqual(
      [...properties].filter(([name]) => name !== 'TERN_ORDER'),
      [['KEYS', 'order-ü'], ...headers],
    )
    assert.equal(assertKept({ value: '' }).properties.size, 0)
  })

  it('has the last of repeated headers as a property', () => {
    const headers = [
      ['a', '1'],
      ['b', '2'],
      ['a', '3'],
      ['b', null],
    ] as const
    const { properties } = assertKept({ value: 'v', headers })
    assert.deepEqual([properties.get('a'), properties.get('b')], ['3', undefined])
  })

  it('makes no system property of a header', () => {
    const names = [
      ...Object.values(PropertyName),
      'TERN_PID',
      'TERN_DEDUP_KEY',
      'COPIED_FROM',
      '_SYS_MSG_PRIORITY_',
    ]
    for (const name of names.filter((each) => each !== 'TAGS')) {
      const { properties } = assertKept({ value: 'v', headers: [[name, '1']] })
      assert.deepEqual([...properties.keys()], ['TERN_RECORD'], name)
    }
  })

  it('keeps any key, value and headers [sweep]', () => {
    const bytes = fc.oneof(
      fc.constantFrom('', 'a', 'b', 'TAGS', 'KEYS', 'a b', '\u0001', 'x\u0002y'),
      fc.string({ unit: 'binary' }),
      fc.uint8Array().map((array) => Buffer.from(array)),
    )
    const field = fc.option(bytes)
    const record = fc.record({ key: field, value: field, headers: fc.array(fc.tuple(bytes, field)) })
    fc.assert(
      fc.property(record, (given) => void assertKept(given)),
      { numRuns: 500 },
    )
  })

  it('keeps the order of many headers [sweep]', () => {
    const headers = Array.from({ length: 700 }, (_, index) => [`h${index}`, index % 7 ? 'v' : null] as const)
    assert.equal(assertKept({ value: 'v', headers }).properties.get('h699'), 'v')
    assertKept({ value: null, headers: Array.from({ length: 40_000 }, () => ['', ''] as const) })
  })

  it('leaves the body alone while the properties have room', () => {
    const plain = ['plain', 'p'.repeat(20_000)] as const
    for (const size of [7000, 8100, 22_000, 24_000, 100_000]) {
      const binary = Buffer.alloc(size, 1)
      assert.equal(assertKept({ key: binary, value: 'v' }).body.length === 1, size <= 22_000)
      const { body, properties } = assertKept({ value: null, headers: [['binary', binary], plain] })
      assert.equal(body.length === 0, size === 7000)
      assert.equal(properties.get('plain'), plain[1])
    }
  })
})

describe('the record of a message', () => {
  it("has the keys, the tag and the user's properties of a RocketMQ producer", () => {
    const properties = new Map(
      Object.entries({ UNIQ_KEY: 'AB', KEYS: 'k l', a: '1', TAGS: 't', WAIT: 'true' }),
    )
    const expected = contentOf({
      key: 'k l',
      value: 'body',
      headers: [
        ['a', '1'],
        ['TAGS', 't'],
      ],
    })
    const body = Buffer.from('body')
    assert.deepEqual(fetched({ body, properties }), expected)
    for (const name of ['zlib', 'lz4'] as const)
      assert.deepEqual(
        fetched({ body: compressBody(body, name), properties, sysFlag: COMPRESSION_FLAGS[name] }),
        expected,
      )
  })

  it('has the stored bytes of a body that cannot be decompressed within the limit [sweep]', () => {
    for (const body of [Buffer.from('no zlib'), compressBody(Buffer.alloc(PLAIN_BODY_BYTES_MAX + 1), 'zlib')])
      assert.deepEqual(
        fetched({ body, properties: new Map(), sysFlag: COMPRESSION_FLAGS.zlib }),
        contentOf({ value: body }),
      )
  })

  it('follows what a RocketMQ program has changed before it sent the message on', () => {
    const body = Buffer.from('new')
    const tombstone = messageOf({
      key: Buffer.of(0),
      value: null,
      headers: [
        ['a', '1'],
        ['b', null],
      ],
    })
    const properties = new Map([...tombstone.properties, ['KEYS', 'k']])
    properties.delete('a')
    assert.deepEqual(
      fetched({ body, properties }),
      contentOf({ key: 'k', value: body, headers: [['b', null]] }),
    )
    const large = messageOf({ key: Buffer.alloc(50_000), value: 'v' })
    assert.deepEqual(fetched({ body, properties: large.properties }), contentOf({ value: body }))
  })

  it('has its headers in their order after a RocketMQ client has changed that of the properties', () => {
    const headers = [
      ['z', '1'],
      ['a', null],
      ['a', '2'],
      ['m', '3'],
    ] as const
    const { body, properties } = messageOf({ value: 'v', headers })
    const changed = new Map([['added', '4'], ...[...properties].reverse()])
    for (let round = 0; round < 4; round++)
      assert.deepEqual(
        fetched({ body, properties: changed }),
        contentOf({ value: 'v', headers: [...headers, ['added', '4']] }),
      )
  })

  it('ignores extras that are cut or invented', () => {
    const { body, properties } = messageOf({ key: Buffer.of(0, 1), value: 'v', headers: [['a', null]] })
    const whole = properties.get('TERN_RECORD') as string
    const cuts = Array.from({ length: whole.length - 1 }, (_, end) => whole.slice(0, end + 1))
    for (const text of [...cuts, '2', '2-5', '21e9', '2x', '0!!', '0Af7/////Dw'])
      assert.deepEqual(
        fetched({ body, properties: new Map([['TERN_RECORD', text]]) }),
        contentOf({ value: 'v' }),
        text,
      )
  })
})

describe('RecordWalk', () => {
  const bytes = recordBytesOf([
    { key: 'k', value: 'v', headers: [['a', null]], timeDelta: -70_000 },
    'second',
  ])

  function walked(source: Buffer, count: number): number[] {
    const walk = new KafkaRecordCursor().begin(source, 0, source.length, count)
    const deltas: number[] = []
    while (walk.next()) deltas.push(walk.timeDelta)
    return deltas
  }

  it('refuses records that are cut at any byte, or have another number', () => {
    assert.deepEqual(walked(bytes, 2), [-70_000, 0])
    for (let end = 0; end < bytes.length; end++)
      assert.throws(() => walked(bytes.subarray(0, end), 2), BatchError)
    assert.throws(() => walked(bytes, 1), /more than the 1 records/)
    assert.throws(() => walked(bytes, 3), /states 3 records, but has 2/)
    assert.throws(
      () => walked(Buffer.concat([recordBytesOf(['a']), recordBytesOf(['b'])]), 2),
      /offset delta 0/,
    )
  })
})
