import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { barText } from '../cli/progress-bar.ts'
import { table } from '../verb.ts'
import { displayWidth, proseText, recordText, tableText } from './table-text.ts'
import { type Terminal, terminalWidth } from './terminal.ts'

/** The part of the environment that tables use. */
function terminal(width: number, variables: Record<string, string> = { NO_COLOR: '1' }): Terminal {
  return { isTerminal: true, width, variables }
}

const piped: Terminal = { isTerminal: false, width: 20, variables: {} }

const rows = [
  {
    id: '7F000001BD392EC134DF8544D6EA0000',
    lag: 7,
    body: 'a text with many words in it, too long for a line',
  },
  { id: '7F000001BD392EC134DF8544D6EA0001', lag: 1234, body: 'short' },
]

describe('tableText', () => {
  it('aligns numbers right, and texts left', () => {
    const [head, first, second] = tableText(table(rows, ['lag', 'body']), piped).split('\n')
    assert.deepEqual([head, first?.slice(0, 12), second], [' lag  body', '   7  a text', '1234  short'])
  })

  it('prints columns for people with their own headings and texts', () => {
    const output = { ...table([{ ratio: 0.17 }]), shown: { ratio: { heading: 'disk', text: () => '17 %' } } }
    assert.equal(tableText(output, piped), 'disk\n17 %')
  })

  it('cuts long texts on a narrow terminal, but not ids', () => {
    const text = tableText(table(rows, ['id', 'lag', 'body']), terminal(60))
    for (const line of text.split('\n')) assert(displayWidth(line) <= 60, line)
    assert.match(text, /^7F000001BD392EC134DF8544D6EA0000 {5}7 {2}a text with many wo…$/m)
  })

  it('lists the fields of each row if the terminal is too narrow for a table', () => {
    const text = tableText(table(rows, ['id', 'lag', 'body']), terminal(40))
    assert.match(text, /^id {4}7F000001BD392EC134DF8544D6EA0000\nlag {3}7\nbody {2}a text/)
    assert.match(text, /\n\nid {4}7F000001BD392EC134DF8544D6EA0001\n/)
    for (const line of text.split('\n')) assert(displayWidth(line) <= 40, line)
  })

  it('cuts nothing without a terminal', () => {
    assert.match(tableText(table(rows, ['id', 'lag', 'body']), piped), /too long for a line$/m)
  })

  it('does not pad other rows to a huge cell in a pipe', () => {
    const keys = 'k'.repeat(30_000)
    const text = tableText(
      table([
        { keys, n: 'a' },
        { keys: 'k', n: 'b' },
      ]),
      piped,
    )
    assert.deepEqual(text.split('\n'), ['keys  n', `${keys}  a`, 'k     b'])
  })

  it('shows only the beginning of a huge cell on a terminal, also if it has no width', () => {
    const tag = `${'\u0301'.repeat(15_000)}${'a'.repeat(300)}`
    assert.equal(tableText(table([{ tag }]), terminal(80)), `tag\n${'\u0301'.repeat(2000)}…`)
  })

  it('aligns columns after characters that are two columns wide', () => {
    const wide = [
      { topic: '订单', next: 'a' },
      { topic: 'abcd', next: 'b' },
    ]
    const text = tableText(table(wide), piped)
    assert.deepEqual(text.split('\n'), ['topic  next', '订单   a', 'abcd   b'])
  })

  it('uses colours on terminals that have them', () => {
    const isBold = (variables: Record<string, string>): boolean =>
      tableText(table(rows, ['lag']), terminal(60, variables)).includes('\u001b[1m')
    assert.deepEqual([isBold({}), isBold({ NO_COLOR: '1' }), isBold({ TERM: 'dumb' })], [true, false, false])
    assert.equal(tableText(table(rows, ['lag']), piped).includes('\u001b'), false)
  })
})

describe('recordText', () => {
  it('aligns the lines of long values', () => {
    assert.equal(
      recordText({ name: 'n', long: 'x'.repeat(20) }, terminal(20)),
      `name  n\nlong  ${'x'.repeat(14)}\n      xxxxxx`,
    )
  })
})

describe('terminalWidth', () => {
  it('is that of the first terminal that reports one', () => {
    assert.equal(terminalWidth({ columns: 0 }, {}), 80)
    assert.equal(terminalWidth({}, { columns: 120 }), 120)
  })
})

describe('proseText', () => {
  it('wraps sentences between words and keeps their indent', () => {
    const text = 'ternmq: it did not work\n  try this and that, or both'
    const broken = 'ternmq: it did not\nwork\n  try this and\n  that, or both'
    assert.equal(proseText(text, terminal(18)), broken)
    assert.equal(proseText(text, piped), text)
  })
})

describe('barText', () => {
  it('shows the progress, and fits the terminal', () => {
    const progress = { done: 32, total: 128, about: 'messages of orders' }
    assert.equal(barText(progress, 80), '[######------------------]  25 %  32 of 128 messages of orders')
    assert.equal(barText(progress, 40), ' 25 %  32 of 128 messages of orders')
    assert.equal(barText(progress, 20).length, 19)
    assert.match(barText({ done: 0, total: 0, about: 'queues' }, 80), /^\[#+\] 100 %/)
  })
})
