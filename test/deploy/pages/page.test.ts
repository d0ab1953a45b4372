import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { readPage } from './page.ts'
import { pagePaths } from './paths.ts'

const block = (language: string, text = 'true'): string => `\`\`\`${language}\n${text}\n\`\`\`\n`
const run = (text: string): string => `<!-- run: ${text} -->\n`

describe('a page with commands', () => {
  it('has a step for each sh block and each file, also in a list', () => {
    const item = `${run('on b a')}${run('repeat')}${run('prints ok')}${block('sh', 'if x\n  then y')}`
    const { machines, steps } = readPage(
      [
        ...[run('machine a 10.0.0.1'), run('machine b 10.0.0.2'), block('text'), run('file x.conf')],
        ...[block('properties', 'k=v'), '1. Then:\n\n', item.replace(/^(?=.)/gm, '   ')],
        ...[run('skip needs Docker'), block('sh'), run('ctrl-c')],
      ].join(''),
    )
    assert.deepEqual(machines[1], { name: 'b', address: '10.0.0.2' })
    assert.deepEqual(steps, [
      { kind: 'file', path: 'x.conf', text: 'k=v\n', line: 7, machines: ['a'] },
      {
        ...{ kind: 'commands', text: 'if x\n  then y\n', mode: 'repeat', line: 15, machines: ['b', 'a'] },
        ...{ prints: ['ok'], backgroundPrints: [], types: undefined },
      },
      { kind: 'skip', reason: 'needs Docker', line: 20, machines: ['a'] },
      { kind: 'ctrl-c', line: 23, machines: ['a'] },
    ])
  })

  it('can begin in a clone', () => {
    const clones = ['', run('clone'), run('installed-clone')].map(
      (text) => readPage(text + block('sh')).clone,
    )
    assert.deepEqual(clones, [undefined, 'fresh', 'installed'])
  })

  it('is refused if a block or a comment would be ignored', () => {
    const wrong: [string, RegExp][] = [
      [block('bash'), /mark commands with sh/],
      [run('skip') + block('sh'), /with a value/],
      [run('print ok') + block('sh'), /one of/],
      [`<!-- run prints ok -->\n${block('sh')}`, /write "run:"/],
      [`${run('prints ok')}Text.\n${block('sh')}`, /line 1: prints must be directly before/],
      [run('prints ok'), /directly before/],
      [run('prints ok') + block('text'), /needs a block/],
      [run('prints ok') + run('file x') + block('js'), /prints has no effect/],
      [run('repeat') + run('background') + block('sh'), /repeat has no effect/],
      [run('fails') + block('sh'), /fails needs prints/],
      [run('on b') + block('sh'), /no machine b/],
      [block('sh') + run('clone'), /before the first step/],
      [block('sh') + run('machine a 10.0.0.1'), /before the first step/],
    ]
    for (const [text, error] of wrong) assert.throws(() => readPage(text), error)
  })

  for (const path of pagePaths()) it(`can be ${path}`, () => void readPage(readFileSync(path, 'utf8')))
})
