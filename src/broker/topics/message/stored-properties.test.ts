import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { StoredProperties } from './stored-properties.ts'

const OWN = [
  ['MSG_REGION', 'here'],
  ['TRACE_ON', 'true'],
] as const

const uniqueKey = (): Buffer => Buffer.from('MADE')

function textOf({ front, frontAt, frontEnd, buffer, at, end }: StoredProperties): string {
  return front.toString('utf8', frontAt, frontEnd) + buffer.toString('utf8', at, end)
}

/** Property texts: pairs, the broker's own names, pairs without name or value, with or without a last separator. */
const texts = fc
  .tuple(
    fc.array(
      fc.tuple(
        fc.constantFrom('KEYS', 'TAGS', 'UNIQ_KEY', 'WAIT', 'MSG_REGION', 'POP_CK', 'x', '名', ''),
        fc.string({ maxLength: 12, unit: fc.constantFrom('a', 'Z', '7', ' ', 'ü', '\u0001') }),
      ),
      { maxLength: 5 },
    ),
    fc.boolean(),
  )
  .map(([pairs, isOpen]) => {
    const text = pairs.map(([name, value]) => `${name}\u0001${value}\u0002`).join('')
    return isOpen ? text.slice(0, -1) : text
  })

describe('StoredProperties', () => {
  it('joins the properties of a message and its batch as if they were sent together', () => {
    const joined = new StoredProperties(OWN)
    const together = new StoredProperties(OWN)
    fc.assert(
      fc.property(texts, fc.array(texts, { maxLength: 4 }), (shared, messages) => {
        const bytes = Buffer.from(shared)
        joined.begin()
        joined.add(bytes, 0, bytes.length)
        joined.storeAsShared()
        for (const message of messages) {
          const source = Buffer.from(`##${message}##`)
          if (!joined.join(source, 2, source.length - 2))
            joined.combine(source, 2, source.length - 2, uniqueKey)
          together.begin()
          together.add(source, 2, source.length - 2)
          together.add(bytes, 0, bytes.length)
          together.finish(uniqueKey)
          assert.equal(textOf(joined), textOf(together))
          const names = ['KEYS', 'TAGS', 'UNIQ_KEY', 'WAIT', 'x']
          for (const name of names)
            assert.equal(joined.scanOf(name).optionalText(name), together.scan.optionalText(name))
        }
      }),
    )
  })

  it('adds the properties of a stored message as if the others were removed afterwards', () => {
    const [direct, later] = [new StoredProperties(OWN), new StoredProperties(OWN)]
    const stored = new PropertyScan()
    fc.assert(
      fc.property(texts, (text) => {
        const source = Buffer.from(`x\u0001y\u0002${text}`)
        stored.read(source, 0, source.length)
        direct.begin()
        direct.addStored(stored, ['x', 'TAGS'])
        direct.addPair('名', 'aü')
        direct.finish(uniqueKey, true)
        later.begin()
        later.add(source, 0, source.length)
        later.set([], ['x', 'TAGS'])
        later.add(Buffer.from('名\u0001aü'), 0, 7)
        later.finish(uniqueKey, true)
        assert.equal(textOf(direct), textOf(later))
      }),
    )
  })

  it('replaces properties that only the broker may set', () => {
    const properties = new StoredProperties(OWN)
    const source = Buffer.from('MSG_REGION\u0001there\u0002KEYS\u0001k')
    properties.begin()
    properties.storeAsShared()
    assert.equal(properties.join(source, 0, source.length), false)
    properties.combine(source, 0, source.length, uniqueKey)
    assert.equal(
      textOf(properties),
      'KEYS\u0001k\u0002UNIQ_KEY\u0001MADE\u0002MSG_REGION\u0001here\u0002TRACE_ON\u0001true\u0002',
    )
  })

  it('refuses more properties than a new record may have, joined or not', () => {
    const properties = new StoredProperties(OWN)
    const source = Buffer.from(`UNIQ_KEY\u0001u\u0002x\u0001${'y'.repeat(32_764)}\u0002`)
    const combine = (): void => properties.combine(source, 0, source.length, uniqueKey)
    properties.begin()
    properties.storeAsShared()
    assert.equal(properties.join(source, 0, source.length), false)
    assert.throws(combine, { kind: 'messageIllegal', message: /properties have 32\d\d\d bytes/ })
    properties.begin()
    properties.add(source, 0, source.length)
    assert.throws(() => properties.finish(uniqueKey), { kind: 'messageIllegal' })
  })
})

describe('the messages of a batch without unique keys', () => {
  it('have their layout checked only at first', () => {
    const properties = new StoredProperties([['CLUSTER', 'c']])
    const source = Buffer.from('TAGS\u0001a\u0002')
    properties.begin()
    properties.storeAsShared()
    const layouts = Array.from({ length: 20 }, (_, index) => {
      assert.equal(properties.join(source, 0, source.length), false)
      properties.combine(source, 0, source.length, () => Buffer.from(String(100 + index)))
      assert.equal(properties.scanOf('UNIQ_KEY').optionalText('UNIQ_KEY'), String(100 + index))
      return [properties.joinedLayout, properties.scan.layout]
    })
    assert.deepEqual(layouts.at(-1), layouts[5])
  })
})
