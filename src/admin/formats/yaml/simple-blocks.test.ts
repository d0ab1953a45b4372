import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isMap, isScalar, isSeq, parse, parseDocument, stringify } from 'yaml'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { readSimpleBlocks } from './simple-blocks.ts'
import { yamlLines } from './yaml-text.ts'

const exported = {
  topics: { orders: { readQueues: 8, order: false, attributes: { 'message.type': 'FIFO' } }, '007': {} },
  groups: { '%odd|name': { retryMax: -1, unreadable: ['a', 'true'], delays: [], gone: undefined } },
  rights: { 'User:app': { 'Topic:orders*': { actions: ['Pub', 'Sub'], from: ['10.0.0.0/8'] } } },
}

/** All that readers see of a node. */
function shapeOf(node: unknown): unknown {
  if (isMap(node))
    return [node.range?.[0], 'table', node.items.map(({ key, value }) => [key, value].map(shapeOf))]
  if (isSeq(node)) return [node.range?.[0], 'list', node.items.map(shapeOf)]
  return isScalar(node) ? [node.range?.[0], node.type, node.value] : node
}

describe('yamlLines', () => {
  it('writes what the library writes', () => {
    assert.equal(`${yamlLines(exported).join('\n')}\n`, stringify(exported))
  })

  it('writes any text so that it is read back, and without hidden characters', () => {
    const texts = [
      '',
      ' a ',
      'a: b',
      '# c',
      '---',
      'a\nb',
      '\u202e\u009b\u{e0041}',
      'null',
      '1e3',
      '订单',
      '\'"',
    ]
    const table = { all: texts, ...Object.fromEntries(texts.map((text) => [text, [{ text }]])) }
    const lines = yamlLines(table)
    assert.deepEqual(parse(lines.join('\n')), table)
    assert.doesNotMatch(lines.join(''), /[\p{Cc}\p{Cf}]/u)
  })
})

describe('readSimpleBlocks', () => {
  const text = `# a comment\n${yamlLines(exported).join('\n')} # another\n`

  it('reads an export, and returns what the library returns or nothing, however it is changed [sweep]', () => {
    assert.ok(readSimpleBlocks(text))
    const random = new SeededRandom(1)
    const below = (end: number): number => random.u32() % end
    const pieces = [
      '',
      ' ',
      '  ',
      '\n',
      '\n  ',
      '\t',
      '- ',
      ': ',
      ' #',
      '---',
      '...',
      ...'-:#"\'{}[]*&!|>%@,?a\\',
    ]
    let readCount = 0
    for (let run = 0; run < 4000; run++) {
      let changed = text
      for (let count = below(3); count >= 0; count--) {
        const at = below(changed.length)
        changed = changed.slice(0, at) + pieces[below(pieces.length)] + changed.slice(at + below(4))
      }
      const simple = readSimpleBlocks(changed)
      if (!simple) continue
      readCount++
      const { contents, errors } = parseDocument(changed, { schema: 'failsafe', uniqueKeys: false })
      assert.deepEqual([shapeOf(simple), []], [shapeOf(contents), errors], changed)
    }
    assert.ok(readCount > 200)
  })
})
