// Runs a test program. It communicates in lines that begin with @ on its standard output. All other
// output is its log.
//
//     @plan NAME...          names of the checks it will run
//     @ok NAME MS            a check passed
//     @not-ok NAME REASON    a check failed
//     @restart, @kill        stop (or kill -9) the target and start it again; response: @done or @failed REASON
import { Child } from './processes.mjs'

/**
 * Runs a test program to its end and reports each planned check exactly once.
 * @param target server for @restart and @kill
 * @returns whether all checks passed
 */
export async function runProgram({ suite, command, args, env, cwd, logFile, limitMs, target, report }) {
  const verdicts = new Map()
  let planned = []
  const controls = {
    restart: () => target.restart(),
    kill: () => target.killAndStart(),
  }

  const onLine = (line, child) => {
    if (!line.startsWith('@')) return
    const [word, ...rest] = line.slice(1).split(' ')
    if (word === 'plan') planned = rest
    else if (word === 'ok') verdict(rest[0], () => report.pass(`${suite} ${rest[0]}`, rest[1]))
    else if (word === 'not-ok') verdict(rest[0], () => notOk(rest[0], rest.slice(1).join(' ')))
    else if (controls[word]) runControl(controls[word], child)
  }
  let allHeld = true
  const notOk = (check, reason) => {
    allHeld = false
    report.fail(`${suite} ${check}`, reason)
  }
  const verdict = (check, tell) => {
    if (verdicts.has(check)) return
    verdicts.set(check, true)
    tell()
  }

  const started = Date.now()
  const child = new Child({ name: suite, command, args, env, cwd, logFile, onLine })
  const limit = setTimeout(() => child.kill('SIGKILL'), limitMs)
  const how = await child.ended
  clearTimeout(limit)
  const end = Date.now() - started >= limitMs ? `was killed after ${limitMs} ms` : `ended with ${how}`
  const missing = planned.filter((check) => !verdicts.has(check))
  for (const check of missing) notOk(check, `no result: the program ${end}`)
  if (planned.length === 0 || (missing.length === 0 && how !== 0)) {
    notOk('program', `${end}\n${await child.tail()}`)
  }
  return allHeld
}

async function runControl(act, child) {
  try {
    await act()
    child.write('@done')
  } catch (error) {
    child.write(`@failed ${error.message.replaceAll('\n', ' | ')}`)
  }
}
