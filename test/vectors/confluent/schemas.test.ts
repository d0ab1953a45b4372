import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { Dialects } from '#ternmq/admin/dialects/dialects.ts'
import { NameTranslator } from '#ternmq/admin/dialects/name-translator.ts'
import type { BodyOrigin, DecodeResult } from '#ternmq/admin/formats/schemas/body-schemas.ts'
import { OperatorSchemas } from '#ternmq/admin/formats/schemas/operator-schemas.ts'
import { BUILT_IN_FILES } from '#ternmq/admin/formats/schemas/protobuf-built-ins.ts'
import { DecodedRows } from '#ternmq/admin/messages/decoded-rows.ts'
import { displayed } from '#ternmq/admin/output/displayed.ts'
import type { VerbContext } from '#ternmq/admin/verb.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { HttpGet } from '#ternmq/base/http-client.ts'
import type { MessageExt } from '#ternmq/protocol/message/message-codec.ts'
import { DIALECTS } from '#ternmq/server/dialects.ts'
import { FOLDER, ORDER, PAYMENT, recorded, responses } from './recorded.ts'

const BASE = 'https://registry.test/api/'
const CONFIG = `
registry: { url: ${BASE.slice(0, -1)}, user: ann, password: top-secret }
topics:
  orders: order.avsc
  payments: { schema: shop/payment.proto, type: shop.Payment }
  untyped: shop/payment.proto
queues:
  shop/invoices: order.avsc
`

/** Schemas with a registry and files in memory. */
class Setup {
  readonly clock = new VirtualClock(0)
  readonly files = new Map<string, string | Buffer>([['schemas.yaml', CONFIG]])
  readonly responses: Record<string, object> = { ...responses }
  readonly asked: string[] = []
  get: HttpGet = async (url, { headers }) => {
    assert.equal(headers.authorization, `Basic ${btoa('ann:top-secret')}`)
    const response = this.responses[url.href.slice(BASE.length).replace('?deleted=true', '')]
    return { status: response ? 200 : 404, body: Buffer.from(JSON.stringify(response ?? {})) }
  }
  readonly schemas = new OperatorSchemas(`${FOLDER}/schemas.yaml`, {
    clock: this.clock,
    readFile: (path) => Buffer.from(this.files.get(path.slice(FOLDER.length + 1)) ?? readFileSync(path)),
    listFolder: (folder) =>
      [...this.files.keys()]
        .filter((name) => dirname(`${FOLDER}/${name}`) === folder)
        .map((name) => basename(name)),
    get: (url, options) => {
      this.asked.push(url.href)
      return this.get(url, options)
    },
  })
  #lastId = 1000

  decode(whole: Buffer, topic = 'other'): Promise<DecodeResult | undefined> {
    const origin: BodyOrigin = { kind: 'topics', names: [topic], part: 'body' }
    return this.schemas.decode({ whole }, origin, { left: 100_000 })
  }

  /** The fields, or the reason. */
  async shown(whole: Buffer, topic?: string): Promise<unknown> {
    const decoded = await this.decode(whole, topic)
    return decoded && ('error' in decoded ? decoded.error : decoded.value)
  }

  avro(schema: unknown, hex: string): Promise<unknown> {
    return this.registered({ schema: JSON.stringify(schema) }, hex)
  }

  protobuf(schema: string, hex: string): Promise<unknown> {
    return this.registered({ schema, schemaType: 'PROTOBUF' }, `00${hex}`)
  }

  registered(response: object, hex: string): Promise<unknown> {
    this.responses[`schemas/ids/${++this.#lastId}`] = response
    return this.shown(framed(this.#lastId, hex))
  }
}

function framed(id: number, hex = ''): Buffer {
  return Buffer.from(id.toString(16).padStart(10, '0') + hex, 'hex')
}

async function refuses(shown: Promise<unknown>, reason: RegExp): Promise<void> {
  assert.match(String(await shown), reason)
}

const [plainOrder, plainPayment] = [recorded('order').subarray(5), recorded('payment').subarray(6)]

describe("bodies of Confluent's serializers", () => {
  it('have the fields that were serialized, also with references and message indexes', async () => {
    const setup = new Setup()
    const invoice = {
      labels: { a: 'b' },
      payment: PAYMENT,
      day: { year: 2026, month: 3, day: 4 },
      due: 'FRIDAY',
    }
    for (const [name, format, type, value] of [
      ['order', 'avro', 'shop.Order', ORDER],
      ['key', 'avro', 'string', 'c-2'],
      ['raw', 'avro', 'bytes', '0x0102'],
      ['customer', 'avro', 'shop.Customer', { home: { city: 'Köln' } }],
      ['payment', 'protobuf', 'shop.Payment', PAYMENT],
      ['refund', 'protobuf', 'shop.Refund', { reason: { text: 'late' } }],
      ['reason', 'protobuf', 'shop.Refund.Reason', { text: 'late' }],
      // the registry has these as descriptors
      ['invoice', 'protobuf', 'shop.Invoice', invoice],
      ['line', 'protobuf', 'shop.Invoice.Line', { text: 'rent' }],
    ] as const) {
      const schemaId = recorded(name).readInt32BE(1)
      assert.deepEqual(await setup.decode(recorded(name)), { schemaId, format, type, value })
    }
  })

  it('give fields or a reason if they are cut or changed, and other bodies give nothing', async () => {
    const setup = new Setup()
    for (let end = 0; end < plainOrder.length; end++)
      await refuses(
        setup.shown(recorded('order').subarray(0, 5 + end)),
        /cannot be read with schema 1: .*incomplete/,
      )
    await refuses(setup.shown(Buffer.concat([recorded('order'), Buffer.of(0)])), /1 of its bytes follow/)
    const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 })
    const property = fc.asyncProperty(fc.constantFrom('order', 'payment'), changes, async (name, list) => {
      const bytes = recorded(name)
      for (const [at, byte] of list) bytes[5 + (at % (bytes.length - 5))] = byte
      const decoded = await setup.decode(bytes)
      assert.ok(decoded && JSON.stringify(decoded).length < 10_000)
    })
    await fc.assert(property, { seed: 1, numRuns: 300 })
    for (const other of [Buffer.from('some text'), Buffer.alloc(0), framed(0, '00002a')])
      assert.equal(await setup.decode(other), undefined)
  })
})

function recordOf(name: string, fields: Record<string, unknown>, namespace?: string): object {
  return {
    type: 'record',
    name,
    namespace,
    fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
  }
}

describe('Avro', () => {
  it('shows names that the specification forbids as they are', async () => {
    const name = fc.oneof(
      fc.string({ unit: 'grapheme' }),
      fc.constantFrom('shop-db', '1st', '_0_', 'constructor'),
    )
    const part = name.filter((each) => /^[^.]+$/.test(each))
    const property = fc.asyncProperty(part, part, name, name, async (space, type, field, symbol) => {
      const kind = { type: 'enum', name: `${type}-kind`, symbols: [`${symbol}x`, symbol] }
      const inner = recordOf(type, { [field]: kind, [`${field}2`]: ['int', `${type}-kind`] }, space)
      assert.deepEqual(await new Setup().avro(['int', inner], '02020202'), {
        [`${space}.${type}`]: { [field]: symbol, [`${field}2`]: { [`${space}.${type}-kind`]: symbol } },
      })
    })
    await fc.assert(property, { seed: 1, numRuns: 100 })
    const twice = { type: 'enum', name: 'a-b', symbols: ['x-y', 'x-y'] }
    await refuses(new Setup().avro(twice, '00'), /not a valid Avro schema: duplicate.*"x-y"/)
    await refuses(new Setup().avro(recordOf('R', { a: 'Lost' }, 'a-b'), ''), /type a-b.Lost is not defined$/)
    await refuses(new Setup().avro(recordOf('R', {}, 'a'.repeat(1000)), ''), /more than 1000 characters/)
  })

  it('skips comments, but not in strings, and names the line of a mistake', async () => {
    const schema = `/* a "licence"\n*/ {"type": "enum", // it's "one\n"name": "E", "symbols": ["a\\"//b/*c*/"]} // end`
    assert.equal(await new Setup().registered({ schema }, '00'), 'a"//b/*c*/')
    await refuses(new Setup().registered({ schema: schema.replace(']', ',]') }, '00'), /line 3:\d+: .*comma/)
  })

  function withFiles(files: Record<string, object | string>): Setup {
    const setup = new Setup()
    setup.files.set('schemas.yaml', 'topics: { orders: main/a.avsc }\nimportPaths: [types, more]')
    const all = { 'main/a.avsc': recordOf('Order', { to: 'Address', sum: 'money.Sum' }, 'shop'), ...files }
    for (const [name, each] of Object.entries(all))
      setup.files.set(name, typeof each === 'string' ? each : JSON.stringify(each))
    return setup
  }
  const unit = { type: 'enum', name: 'base.Unit', symbols: ['EUR'] }
  const types = {
    'types/places.avsc': [recordOf('shop.Address', { last: ['null', 'Order'], unit })],
    'more/money/sum.avsc': recordOf('Sum', { unit, cents: 'Cents' }, 'money'),
    'main/cents.avsc': { type: 'fixed', name: 'money.Cents', size: 1, logicalType: 'decimal', scale: 2 },
  }
  const body = Buffer.from('00000096', 'hex')

  it('finds types in files of any name, also in a cycle and beside broken files', async () => {
    const setup = withFiles({
      ...types,
      'types/broken.avsc': '{"name": "Other",\0',
      'types/address.avsc': recordOf('other.Address', {}),
      'more/hidden.avsc': recordOf('shop.Address', {}),
    })
    const sum = String(setup.files.get('more/money/sum.avsc'))
    setup.files.set('more/money/sum.avsc', Buffer.from(`\ufeff// sum\r\n${sum}`, 'utf16le'))
    const value = { to: { last: null, unit: 'EUR' }, sum: { unit: 'EUR', cents: '-1.06' } }
    assert.deepEqual(await setup.decode(body, 'orders'), { format: 'avro', type: 'shop.Order', value })
  })

  it('names a type that is missing, broken or ambiguous', async () => {
    for (const [files, reason] of [
      [{ 'main/cents.avsc': '"int"' }, /^the type money.Cents is not defined. Add .* to importPaths/],
      [{ 'main/cents.avsc': '{"name": "Cents",\n"size" 1}' }, /^cents.avsc is not a valid .*line 2:8/],
      [{ 'types/v2.avsc': recordOf('shop.Address', {}) }, /shop.Address .* in places.avsc and v2.avsc/],
      [
        { 'more/money/sum.avsc': recordOf('money.Sum', { unit: { ...unit, symbols: ['USD'] } }) },
        /base.Unit has different/,
      ],
    ] as const)
      await refuses(withFiles({ ...types, ...files }).shown(body, 'orders'), reason)
    const setup = new Setup()
    setup.files.set('order.avsc', Buffer.from(JSON.stringify(recordOf('R', { größe: 'int' })), 'latin1'))
    await refuses(setup.shown(Buffer.of(2), 'orders'), /Save it as UTF-8/)
  })
})

describe('Protobuf', () => {
  it('merges messages, keeps the last of a oneof, and shows unknown fields and groups', async () => {
    const schema = `syntax = "proto2"; message M { optional P p = 1; oneof o { int32 a = 2; int32 b = 3; }
      optional group G = 4 { optional int32 x = 1; } repeated int32 r = 5; optional int32 absent = 6; }
      message P { optional int32 x = 1; optional int32 y = 2; }`
    assert.deepEqual(
      await new Setup().protobuf(schema, '0a0208010a021002100118022308052428012802380742016b'),
      {
        ...{ p: { x: 1, y: 2 }, b: 2, g: { x: 5 }, r: [1, 2] },
        ...{ '#7': ['7'], '#8': ['0x6b'] },
      },
    )
  })

  it('needs no reference for the imports that registries have built in', async () => {
    const schema = `syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
      import "google/type/date.proto"; import "google/protobuf/descriptor.proto";
      extend google.protobuf.FieldOptions { string unit = 5000; }
      message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = { doc: "x" }]; google.type.Date day = 2; }`
    assert.deepEqual(await new Setup().protobuf(schema, '0a050a017b180212021801'), {
      d: '1.23',
      day: { year: 0, month: 0, day: 1 },
    })
    const imports = [...BUILT_IN_FILES.keys()].map((name) => `import "${name}";`).join('')
    const all = `${imports} message M { optional google.type.Month month = 1; }`
    assert.deepEqual(await new Setup().protobuf(all, '080c'), { month: 'DECEMBER' })
  })

  it('gives fields or a reason for a changed descriptor', async () => {
    const path = `schemas/ids/${recorded('invoice').readInt32BE(1)}`
    const response = responses[path] as { schema: string }
    const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 })
    const property = fc.asyncProperty(changes, async (list) => {
      const [setup, bytes] = [new Setup(), Buffer.from(response.schema, 'base64')]
      for (const [at, byte] of list) bytes[at % bytes.length] = byte
      setup.responses[path] = { ...response, schema: bytes.toString('base64') }
      const decoded = await setup.decode(recorded('invoice'))
      assert.ok(decoded && JSON.stringify(decoded).length < 10_000)
    })
    await fc.assert(property, { seed: 1, numRuns: 50 })
    const unnamed = Buffer.from('2200'.repeat(1000), 'hex').toString('base64')
    await refuses(new Setup().protobuf(unnamed, ''), /a message or enum has no name/)
  })
})

describe('schema files', () => {
  it('read plain bodies, also as Windows saves them, and leave the wire format to the registry', async () => {
    for (const encoding of ['utf8', 'utf16le'] as const) {
      const setup = new Setup()
      for (const name of ['schemas.yaml', 'order.avsc', 'shop/payment.proto', 'shop/money.proto']) {
        const text = String(setup.files.get(name) ?? readFileSync(`${FOLDER}/${name}`))
        setup.files.set(name, Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding))
      }
      assert.deepEqual(await setup.shown(plainOrder, 'orders'), ORDER)
      assert.deepEqual(await setup.shown(plainPayment, 'payments'), PAYMENT)
      assert.deepEqual(setup.asked, [])
      assert.deepEqual(await setup.shown(recorded('payment'), 'payments'), PAYMENT)
    }
  })

  it('keep a wrong entry from all other topics, and from the registry', async () => {
    for (const [entry, reason] of [
      ['bad:', /:6:3: topics.bad needs the path/],
      ['bad: order.txt', /:6:3: topics.bad must end with/],
      ['bad: [order.avsc]', /:6:3: topics.bad must be a table/],
      ['bad: { shema: order.avsc }', /:6:10: .*Did you mean schema/],
      ['bad: order.avsc\n  bad: other.avsc', /:7:3: topics.bad is given twice/],
    ] as const) {
      const setup = new Setup()
      setup.files.set('schemas.yaml', CONFIG.replace('  untyped:', `  ${entry}\n  untyped:`))
      await refuses(setup.shown(plainOrder, 'bad'), reason)
      assert.deepEqual(await setup.shown(plainOrder, 'orders'), ORDER)
      assert.deepEqual(await setup.shown(recorded('order')), ORDER)
      assert.equal(await setup.shown(plainOrder), undefined)
    }
  })

  it('keep a wrong registry, key schema or importPaths from what does not need it', async () => {
    const [files, registry] = [new Setup(), new Setup()]
    files.files.set(
      'schemas.yaml',
      'registry: { url: x }\ntopics: { a: { schema: order.avsc, keySchema: x } }',
    )
    assert.deepEqual(await files.shown(plainOrder, 'a'), ORDER)
    await refuses(files.shown(recorded('order')), /registry.url must begin/)
    const key = files.schemas.decode(
      { whole: plainOrder },
      { kind: 'topics', names: ['a'], part: 'key' },
      { left: 9 },
    )
    assert.match(JSON.stringify(await key), /keySchema must end with/)
    registry.files.set('schemas.yaml', `${CONFIG}importPaths: protos`)
    assert.deepEqual(await registry.shown(recorded('order')), ORDER)
    await refuses(registry.shown(plainOrder, 'orders'), /importPaths must be a list/)
  })

  it('name what is wrong, without a secret, and are read again after 30 s', async () => {
    const setup = new Setup()
    await refuses(setup.shown(plainPayment, 'untyped'), /set type to one of .*: shop.Payment, shop.Refund/)
    for (const [name, text, reason] of [
      ['shop/money.proto', 'message {', /money.proto is not a valid Protobuf schema: .*line 1/],
      ['shop/payment.proto', 'import "lost.proto";', /needs the import lost.proto/],
      ['schemas.yaml', 'topics: { payments: lost.avsc }', /file .*lost.avsc does not exist/],
      ['schemas.yaml', 'topic: {}', /schemas.yaml:1:1: .*Did you mean topics/],
      ['schemas.yaml', 'registry: { url: "http://ann:top-secret@a.test" }', /must have no credentials/],
      ['schemas.yaml', 'registry: { url: "file:///top-secret" }', /must begin with http/],
      ['schemas.yaml', 'registry:\n  password: "top-secret\n', /schemas.yaml:\d/],
      ['schemas.yaml', 'registry:\n  password:top-secret\n  url: x', /schemas.yaml:\d/],
    ] as const) {
      setup.files.set(name, text)
      await setup.clock.advance(30_000)
      const shown = String(await setup.shown(plainPayment, 'payments'))
      assert.match(shown, reason)
      assert.doesNotMatch(shown, /top-secret/)
    }
  })
})

describe('the schema registry', () => {
  it('is asked once for a schema, and every 30 s for a missing one', async () => {
    const setup = new Setup()
    const both = () => Promise.all([setup.shown(recorded('key')), setup.shown(framed(99))])
    for (const results of await Promise.all([both(), both()]))
      assert.deepEqual(results, ['c-2', 'the schema registry has no schema 99'])
    await both()
    assert.equal(setup.asked.length, 2)
    await setup.clock.advance(30_000)
    await both()
    assert.deepEqual(setup.asked.slice(2), [`${BASE}schemas/ids/99`])
  })

  it('gets a limited number of lookups, and old schemas leave the cache', async () => {
    const setup = new Setup()
    await setup.decode(recorded('key'))
    for (let id = 100; id < 700; id++) await setup.decode(framed(id))
    assert.equal(setup.asked.length, 200)
    await refuses(setup.shown(recorded('raw')), /more than 200 schema ids/)
    assert.equal(await setup.shown(recorded('key')), 'c-2')
    for (let id = 1000; id < 1500; id++) {
      if (id % 200 === 0) await setup.clock.advance(30_000)
      await setup.decode(framed(id))
    }
    await setup.decode(recorded('key'))
    assert.equal(setup.asked.at(-1), `${BASE}schemas/ids/2`)
  })

  it('leaves keys that are plain longs as they are, and still has lookups for bodies', async () => {
    const setup = new Setup()
    const key = (whole: Buffer) =>
      setup.schemas.decode({ whole }, { kind: 'topics', names: ['other'], part: 'key' }, { left: 1000 })
    const short = { schemaId: 2, format: 'avro', type: 'string', value: 'ab' }
    assert.deepEqual(await key(framed(2, '046162')), short)
    for (let id = 100; id < 400; id++) assert.equal(await key(framed(id, '000000')), undefined)
    assert.equal(setup.asked.length, 200)
    assert.equal(await key(framed(recorded('order').readInt32BE(1), '000000')), undefined)
    assert.deepEqual(await setup.shown(recorded('order')), ORDER)
  })

  it('holds up a list for one timeout', async () => {
    const setup = new Setup()
    setup.get = (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', reject))
    await refuses(setup.clock.advanceUntilSettled(setup.shown(framed(1)), 5000), /did not respond within 5 s/)
    await refuses(setup.shown(framed(2)), /did not respond/)
    assert.equal(setup.asked.length, 1)
  })

  it('cannot put its response into a reason, or lead to another URL', async () => {
    for (const [status, reason] of [
      [200, /^the response for schema 1 is not that of a schema registry. Check its URL$/],
      [302, /redirects, which is not followed/],
      [401, /refuses the credentials for schema 1 \(status 401\)$/],
      [500, /status 500 for schema 1$/],
    ] as const) {
      const setup = new Setup()
      setup.get = async () => ({ status, body: Buffer.from('top-secret') })
      await refuses(setup.shown(framed(1)), reason)
    }
    const setup = new Setup()
    const referring = (subject: string) => ({
      schema: '"int"',
      references: [{ name: 'a', subject, version: 1 }],
    })
    await refuses(setup.registered(referring('..'), '00'), /without a valid subject/)
    await refuses(setup.registered(referring('//other.test/?'), '00'), /has no reference a/)
    assert.equal(setup.asked.at(-1), `${BASE}subjects/%2F%2Fother.test%2F%3F/versions/1?deleted=true`)
    setup.responses['subjects/loop/versions/1'] = referring('loop')
    assert.equal(await setup.registered(referring('loop'), '02'), 1)
  })
})

describe('hostile input', () => {
  it('cannot cause unlimited work', async () => {
    const setup = new Setup()
    const huge = 'feffffffffffffff7f'
    await refuses(setup.avro({ type: 'array', items: 'null' }, huge), /too large to show/)
    await refuses(setup.avro('string', huge), /incomplete/)
    await refuses(setup.avro('string', '01'), /incomplete/)
    await refuses(setup.avro('long', 'ff'.repeat(20)), /incomplete/)
    const endless = { type: 'record', name: 'R', fields: [{ name: 'next', type: 'R' }] }
    await refuses(setup.avro(endless, ''), /deeper than 64/)
    assert.equal(await setup.avro({ type: 'bytes', logicalType: 'decimal', scale: 1e9 }, '0201'), '0x01')
    const nested = 'syntax = "proto3"; message M { M m = 1; repeated int32 r = 2; }'
    let body = ''
    for (let depth = 0; depth < 100; depth++)
      body = `0a${Buffer.of(((body.length / 2) & 127) | 128, body.length >> 8).toString('hex')}${body}`
    await refuses(setup.protobuf(nested, body), /deeper than 64/)
    await refuses(setup.protobuf(nested, '1b'.repeat(50_000)), /depth/)
    await refuses(setup.protobuf(nested, `12a08d06${'00'.repeat(100_000)}`), /too large to show/)
    await refuses(
      setup.registered({ schema: nested, schemaType: 'PROTOBUF' }, 'feffffff07'),
      /message indexes/,
    )
  })

  it('gets no text of a schema into generated code', async (t) => {
    const setup = new Setup()
    // loads the libraries
    for (const name of ['order', 'payment', 'invoice'] as const) await setup.decode(recorded(name))
    const compiled = t.mock.method(globalThis, 'Function')
    const code = 'a;globalThis.planted=1;//'
    const record = { type: 'record', name: 'R', fields: [{ name: 'a', type: 'int' }] }
    for (const [schema, hex, value] of [
      [{ ...record, name: code }, '02', { a: 1 }],
      [{ ...record, namespace: code }, '02', { a: 1 }],
      [{ ...record, fields: [{ name: code, type: 'int' }] }, '02', { [code]: 1 }],
      [['int', { type: 'enum', name: code, symbols: [code] }], '0200', { [code]: code }],
    ] as const)
      assert.deepEqual(await setup.avro(schema, hex), value)
    const fields = [{ name: '__proto__', type: 'int', default: code, doc: code, aliases: [code] }]
    assert.equal(JSON.stringify(await setup.avro({ ...record, fields }, '02')), '{"__proto__":1}')
    const count = compiled.mock.callCount()
    assert.ok(count > 0)
    assert.doesNotMatch(compiled.mock.calls.map((call) => call.arguments).join(), /planted/)
    const schema = `option (a).__proto__.planted = 1; option (b).constructor.prototype.planted = 1;
      message M { optional string constructor = 1 [default = "${code}", json_name = "${code}"]; }`
    assert.deepEqual(await setup.protobuf(schema, '0a0161'), { constructor: 'a' })
    await setup.decode(recorded('line'))
    assert.equal(compiled.mock.callCount(), count)
    assert.ok(!('planted' in globalThis))
  })
})

describe('DecodedRows', () => {
  function rowsOf(setup: Setup, warnings: string[] = []): DecodedRows {
    const warn = (text: string): void => void warnings.push(text)
    const dialects = new Dialects(DIALECTS, setup.clock, undefined)
    const parts: Partial<VerbContext> = {
      ...{ dialects, warn, isJson: false, signal: new AbortController().signal },
      spelling: new NameTranslator(dialects, warn),
      schemas: async () => setup.schemas,
    }
    return new DecodedRows(parts as VerbContext)
  }

  function messageOf(topic: string, body: Buffer, properties: Record<string, string> = {}): MessageExt {
    const parts: Partial<MessageExt> = {
      topic,
      body,
      sysFlag: 0,
      properties: new Map(Object.entries(properties)),
    }
    return parts as MessageExt
  }

  it('adds a cell for programs, and replaces the body only for people', async () => {
    const letter = messageOf('%DLQ%billing', plainOrder, { RETRY_TOPIC: 'orders' })
    const row = await rowsOf(new Setup()).ofTopic({ body: 'as before' }, letter)
    const decodedBody = { format: 'avro', type: 'shop.Order', value: ORDER }
    assert.deepEqual(JSON.parse(JSON.stringify(row)), { body: 'as before', decodedBody })
    assert.equal(displayed(row).body, JSON.stringify(ORDER))
  })

  it('keeps a body that it cannot decode, and warns once', async () => {
    const warnings: string[] = []
    const rows = rowsOf(new Setup(), warnings)
    for (const topic of ['a', 'b'])
      assert.equal(displayed(await rows.ofTopic({ body: 'kept' }, messageOf(topic, framed(99)))).body, 'kept')
    assert.deepEqual(warnings, ['a body is not decoded: the schema registry has no schema 99'])
  })

  it('finds a queue in its virtual host, and does not decode a cut body', async () => {
    const rows = rowsOf(new Setup())
    const place = { vhost: 'shop', queue: 'invoices' }
    assert.equal(displayed(await rows.ofQueue({ whole: plainOrder }, place)).body, JSON.stringify(ORDER))
    assert.deepEqual(await rows.ofQueue({ whole: plainOrder }, { ...place, vhost: '/' }), {})
    assert.match(JSON.stringify(await rows.ofQueue({ cut: plainOrder }, place)), /only the start/)
  })

  it('limits the fields of a whole list', async () => {
    const setup = new Setup()
    setup.responses['schemas/ids/50'] = { schema: '"bytes"' }
    const [rows, message] = [
      rowsOf(setup),
      messageOf('a', Buffer.concat([framed(50), Buffer.alloc(1_000_000)])),
    ]
    for (let count = 0; count < 8; count++) assert.ok(displayed(await rows.ofTopic({}, message)).body)
    assert.match(JSON.stringify(await rows.ofTopic({}, message)), /Ask for fewer messages/)
  })
})
