import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { calledWord } from '../admin/cli/words.ts'
import { nouns, shortcuts, verbsOf } from './commands.ts'
import { verbFiles } from './generated/index.ts'
import { verbs } from './offers.ts'

describe('verbs by the word that calls them', () => {
  it('are all verbs of the command line', async () => {
    const words = [...Object.keys(nouns), ...Object.keys(shortcuts)]
    const loaded = (await Promise.all(words.map((word) => verbsOf(word)))).flat()
    assert.deepEqual(new Set(loaded), new Set(verbs))
    assert.equal(loaded.length, verbs.length)
  })

  it('leave out no command that a file declares', async () => {
    const lists = Object.values(verbFiles).flat(2)
    assert.deepEqual(new Set(lists), new Set(verbs))
  })

  it('have the descriptions that help shows for shortcuts', () => {
    const alone = verbs.filter(({ noun }) => noun === '').map(({ about, name }) => [name, about])
    assert.deepEqual(Object.fromEntries(alone), shortcuts)
  })

  it('are found after global options and after help', () => {
    assert.equal(calledWord(['-n', 'localhost:9876', 'topic', 'list']), 'topic')
    assert.equal(calledWord(['--json', 'help', 'group', 'list']), 'group')
    assert.equal(calledWord(['--namesrv=localhost:9876', 'doctor']), 'doctor')
    assert.equal(calledWord(['--help']), undefined)
  })
})
