import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { messageOf } from '../base/errors.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { type AclContent, WholeAcl } from './plain-acl-content.ts'
import { addAccount, changeAccount } from './plain-acl-edit.ts'
import { EMPTY_ACCOUNT } from './plain-acl-format.ts'
import { readAclContent } from './plain-acl-split.ts'

const PATH = '/plain_acl.yml'

/** Makes a file large without making it slow to parse. */
const HEAD = `# ${'x'.repeat(4096)}\nglobalWhiteRemoteAddresses:\n- 10.0.0.*\naccounts: # all\n`
const TAIL = '# the end\ndataVersion:\n- counter: 1\n'

function entryOf(number: number, indent: string): string {
  return `# about ${number}
- accessKey: account${number} # who
  secretKey: '0012 # 345'
  whiteRemoteAddress: 10.0.*.*
  admin: false
  defaultTopicPerm: "SUB"
  topicPerms:
  - orders=PUB|SUB
    # never
  - payroll=DENY
  groupPerms: []

`.replace(/^(?=.)/gm, indent)
}

function textOf(indent: string, count = 3): string {
  return `${HEAD}${Array.from({ length: count }, (_, number) => entryOf(number, indent)).join('')}${TAIL}`
}

function read(text: string | Buffer, heapBytesMax?: number): { content: AclContent; weights: number[] } {
  const steps = readAclContent(PATH, Buffer.from(text), heapBytesMax)
  const weights: number[] = []
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return { content: step.value, weights }
    weights.push(step.value)
  }
}

function outcomeOf(content: () => AclContent): unknown {
  try {
    const { accounts, hasGlobalAddresses } = content()
    return [accounts.accounts, hasGlobalAddresses]
  } catch (error) {
    assert.match(messageOf(error), /^\/plain_acl\.yml/)
    return 'refused'
  }
}

describe('a large plain_acl.yml', () => {
  it('is read in small steps, without the YAML parser for usual accounts', () => {
    const { content, weights } = read(textOf('  ', 100))
    assert.equal(content.accounts.accounts.length, 100)
    assert.deepEqual(weights.slice(1), Array(200).fill(1))
  })

  it('means the same as to the YAML parser after random edits [sweep]', () => {
    const random = new SeededRandom(1)
    const insertions = [
      ' ',
      '  ',
      '\n',
      '\n- ',
      '- ',
      '#',
      ' #',
      ':',
      ': ',
      "'",
      '"',
      '\\',
      '\t',
      '[',
      ']',
      'null',
    ]
    insertions.push(
      '&a ',
      '*a',
      '|\n',
      '~',
      'é',
      '\n---\n',
      '\nadmin: true',
      '\n    admin: true',
      '\u2028',
      '',
    )
    for (let round = 0; round < 400; round++) {
      let text = textOf(round % 2 === 0 ? '' : '  ', 2)
      for (let edits = 1 + (round % 3 === 0 ? 1 : 0); edits > 0; edits--) {
        const at = 4100 + (random.u32() % (text.length - 4100))
        const insertion = insertions[random.u32() % insertions.length]
        text = `${text.slice(0, at)}${insertion}${text.slice(at + (random.u32() % 3))}`
      }
      const whole = outcomeOf(() => new WholeAcl(PATH, Buffer.from(text)))
      assert.deepEqual(
        outcomeOf(() => read(text).content),
        whole,
        text.slice(4100),
      )
    }
  })

  it('may have aliases, if the heap has room for the parser', () => {
    const text = textOf('')
      .replace("secretKey: '", "secretKey: &s '")
      .replace(/(account2.*\n.*Key:).*/, '$1 *s')
    assert.equal(read(text).content.accounts.principal('account2')?.secret, '0012 # 345')
    const large = `${text}# ${'x'.repeat(4 * 2 ** 20)}`
    assert.equal(read(large, 512 * 2 ** 20).content.accounts.accounts.length, 3)
    assert.throws(() => read(large, 256 * 2 ** 20), /--max-old-space-size=401, or .* without aliases/)
  })

  it('is refused with the place of a mistake', () => {
    const text = textOf('  ')
    assert.throws(
      () => read(text.replace(/(account2.*)admin/s, '$1admim')),
      /yml:33:5: accounts\[2\]\.admim is/,
    )
    assert.throws(
      () => read(text.replace('account2', 'account1')),
      /yml:30:5: account account1 is defined twice/,
    )
  })

  for (const indent of ['', '    ']) {
    it(`changes only the text of one account, with an indent of ${indent.length}`, () => {
      const first = read(textOf(indent)).content
      const before = first.accounts.accounts[1] ?? assert.fail()
      const after = { ...before, secretKey: '0099 9999', groupPerms: ['g=SUB'] }
      const added = { ...EMPTY_ACCOUNT, accessKey: 'newcomer', secretKey: 'a secret' }
      const { content, bytes } = first
        .changed({ index: 1, account: after, edit: (doc, at) => changeAccount(doc, at, { before, after }) })
        .content.changed({ index: 3, account: added, edit: (document) => addAccount(document, added) })
        .content.changed({ index: 0, account: undefined, edit: () => undefined })
      assert.deepEqual(content.accounts.accounts, [after, first.accounts.accounts[2], added])
      assert.deepEqual(new WholeAcl(PATH, bytes).accounts.accounts, content.accounts.accounts)
      assert.equal(content.accounts.principal('account0'), undefined)
      const text = bytes.toString()
      assert.ok(text.startsWith(`${HEAD}${indent}# about 1\n${indent}- accessKey: account1 # who\n`))
      assert.ok(text.includes(entryOf(2, indent)) && text.endsWith(TAIL))
    })
  }
})
