import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ScramKeys } from '../../../../auth/scram-keys.ts'
import { MqError } from '../../../../base/errors.ts'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { savedForms } from '../../../../base/written/test-kit/test-forms.ts'
import { DevicePasswordChecker } from './device-hash.ts'
import { DEVICE_FILES, type DeviceFile, type DeviceFileKind, readingDeviceFile } from './mosquitto-files.ts'

/** The hashes are from mosquitto_passwd 2.0.20, for the password `pä ss`. */
const FILES = {
  passwords: `ann:$7$101$7HRv1VF0vd/CXPV8$Otw82uTWTdGgjQYQuMPSCuZnqbIA2i+uT2X6E/R7sG/CI8NAd22EgZGmjTJPTdXEmWq6d1woRIsfOLOjCMXUVQ==
bob:$6$RjSsr9xc1AyMRJmQ$G6SkA+RMXctVyNbspAW8GB0qSal42Ey+H9rMd48O+6l8gIffVeLPKTSR+f2JVDpzVMJVsp6sCDM4i18MOTrsTg==
zoë k:$7$1001$wOwETojeQNLUknr2$JyF9xJF7FGEp/lQ8c6YfdLwK9u/TbCktGrzOC274mxF3GALYk1tNSc1mCMli+1aBZXOKiGOoaVBHROeeWSlfOQ==`,
  rules:
    'topic read $SYS/#\nuser zoë\ntopic a/#\npattern write %u/%c\ntopic deny a/+\nuser bob\ntopic #\nuser zoë\ntopic write b',
}

function read(kind: DeviceFileKind, content: string | Buffer): DeviceFile {
  return runToEnd(readingDeviceFile(kind, { path: 'f', content: Buffer.from(content), kind: 'badSetting' }))
}

describe("Mosquitto's files", () => {
  it('have hashes that match only their password', async () => {
    const hashes = new DevicePasswordChecker(new VirtualClock(0), new ScramKeys(new SeededRandom(1)))
    const { entries } = read('passwords', FILES.passwords)
    assert.deepEqual([...entries.keys()], ['ann', 'bob', 'zoë k'])
    for (const hash of entries.values())
      for (const password of ['pä ss', 'pä s', '', hash])
        assert.equal(await hashes.matches(hash, Buffer.from(password), () => true), password === 'pä ss')
  })

  it('have rules for anonymous clients, users and all', () => {
    assert.deepEqual(Object.fromEntries(read('rules', `${FILES.rules} c`).entries), {
      anonymous: 'read $SYS/#',
      all: 'write %u/%c',
      'user zoë': 'readwrite a/#\ndeny a/+\nwrite b c',
      'user bob': 'readwrite #',
    })
  })

  for (const kind of DEVICE_FILES) {
    it(`give the same ${kind} however they are spaced and saved`, () => {
      for (let seed = 1; seed <= 30; seed++) {
        const random = new SeededRandom(seed)
        const any = (...texts: string[]): string => texts[random.u32() % texts.length] ?? ''
        const gap = (): string => any(' ', '\t', '   ')
        const text = FILES[kind]
          .replace(kind === 'rules' ? / /g : /:/g, (found) => gap() + found.trim() + any('', gap()))
          .replace(/^(user|topic)/gm, (word) => any(word, word.toUpperCase()))
          .replace(/^|\n|$/g, () => any('', gap()) + any('\n', '\n\n', '\n # user é:x\n') + any('', gap()))
        for (const [form, content] of savedForms(text))
          assert.deepEqual(read(kind, content), read(kind, FILES[kind]), `seed ${seed}, ${form}`)
      }
    })

    it(`take or report each line of damaged ${kind}`, () => {
      for (let seed = 1; seed <= 300; seed++) {
        const [random, content] = [new SeededRandom(seed), Buffer.from(FILES[kind])]
        content[2 + (random.u32() % (content.length - 2))] = random.u32() % 256
        const lines = String(content)
          .split(/[\r\n]/)
          .filter((line) => !/^\s*(#|user\s|$)/i.test(line))
        try {
          const { entries, problems } = read(kind, content)
          assert.equal(
            [...entries.values(), ...problems].join('\n').split('\n').length,
            lines.length,
            `seed ${seed}`,
          )
        } catch (error) {
          if (!(error instanceof MqError)) throw error
          assert.match(error.message, /^f:\d+:/, `seed ${seed}`)
        }
      }
    })
  }

  it('report the users that are left out, without their secrets', () => {
    const twice = FILES.passwords.split('\n')[1]?.replace('bob', 'ann')
    const more = `a:hunter2\nhunter2\nb:$argon2id$v=19$hunter2\nc:$7$101$hunter2\n${twice}`
    const { entries, problems } = read('passwords', `${FILES.passwords}\n${more}`)
    assert.deepEqual(entries, read('passwords', FILES.passwords).entries)
    assert.match(problems.join(), /^f:4.*-U,f:5.*user:hash,f:6.*schemes.*f:7.*incomplete.*f:8.*earlier/)
    assert.doesNotMatch(problems.join(), /hunter2/)
    assert.throws(() => read('passwords', FILES.rules), /f:1/)
  })

  it('are refused for one invalid rule, and warn of a doubtful one', () => {
    for (const line of ['usr b', 'user', 'topic', 'topic denny a', 'topic deny a#', 'topic deny a # why'])
      assert.throws(() => read('rules', `topic #\n${line}`), /f:2/, line)
    for (const line of ['topic deny', 'topic deny %u', 'topic deny "a"', 'user b # why', 'user b\u200b'])
      assert.equal(read('rules', line).warnings.length, 1, line)
  })
})
