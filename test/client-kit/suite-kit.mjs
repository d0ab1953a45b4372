// Makes the suites of test/amqp, test/jms and test/mqtt. A suite has:
//
//     name           for --only
//     needs          functions that download and build what it requires. Nothing of the results is committed
//     names()        its checks
//     run(given)     runs it. It gets name, dir, kind, checks and report
//     isTernmqOnly   whether a run against the other broker leaves it out
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { downloadJars } from '#ternmq/test/harness/maven.ts'
import { within } from '#ternmq/test/harness/within.ts'
import { compileChanged, javaNeeds, jvmOptions } from '../connectors/runner/java.mjs'
import { requireTools } from '../connectors/runner/tools.mjs'
import { installVenv } from '../interop/runner/build.mjs'
import { namesIn } from '../interop/runner/check-names.mjs'
import { interopDir, projectDir } from '../interop/runner/places.mjs'
import { runProgram } from '../interop/runner/program.mjs'
import { sideBySide } from './side-by-side.mjs'

const PROGRAM_MS_MAX = 300_000
const CHECK_MS_MAX = 60_000
const CHECKS_AT_A_TIME = 16

const KIT = join(projectDir, 'test/client-kit')
const SHARED_JAVA = [join(interopDir, 'java/shared/interop/Control.java'), join(KIT, 'Checks.java')]

export class SuiteKit {
  #java
  #python
  #withBroker
  #Scene

  /**
   * @param folder has the folders `java` and `python`
   * @param withBroker starts a broker for the duration of a function
   * @param Scene the class of what a check in this process gets. Default: it gets `{ broker }`
   */
  constructor({ folder, withBroker, Scene }) {
    this.#java = join(projectDir, folder, 'java')
    this.#python = join(projectDir, folder, 'python')
    this.#withBroker = withBroker
    this.#Scene = Scene
  }

  /** A suite whose checks run in this process. Each gets a `Scene` and the context of `node:test`. */
  scenes(name, checks, options) {
    const names = () => Object.keys(checks)
    const runOne = async (check, broker, context) => {
      const scene = this.#Scene ? new this.#Scene(check, broker) : { broker }
      const work = async () => {
        await scene.open?.()
        await checks[check](scene, context)
      }
      try {
        await within(CHECK_MS_MAX, work(), () => 'the end of the check')
      } finally {
        await scene.close?.()
      }
    }
    const run = ({ dir, kind, checks: wanted, report }) => {
      const chosen = names().filter((check) => wanted.length === 0 || wanted.includes(check))
      return this.#withBroker({ kind, dir, ...options }, (broker) =>
        sideBySide(chosen, CHECKS_AT_A_TIME, (check) =>
          report.check(`${name} ${check}`, (context) => runOne(check, broker, context)),
        ),
      )
    }
    return { name, names, run }
  }

  /**
   * The checks of `java/MAIN.java`.
   * @param also further classes whose checks it runs
   * @param jars a folder with a pom.xml, whose jars precede the others
   * @param options for the broker, and `limitMs`
   */
  java(name, main, { also = [], jars, ...options } = {}) {
    const classPath = jars ? `${jars}/target/lib/*:${this.#classPath}` : this.#classPath
    const sources = [main, ...also].map((each) => join(this.#java, `${each}.java`))
    return {
      name,
      needs: [this.#buildJava, ...(jars ? [() => downloadJars(jars)] : [])],
      names: () => namesIn(sources, /\bcheck\("([\w-]+)"/g),
      run: (given) =>
        this.#run(given, ['java', ...jvmOptions(given.dir), '-cp', classPath, `interop.${main}`], options),
    }
  }

  /** The checks of `python/NAME_checks.py`. */
  python(name) {
    const file = join(this.#python, `${name}_checks.py`)
    const venv = join(this.#python, 'target')
    return {
      name,
      needs: [this.#installPython],
      names: () => namesIn([file], /^@check\ndef (\w+)/gm).map((each) => each.replaceAll('_', '-')),
      run: (given) => this.#run(given, [`${venv}/bin/python`, '-X', `pycache_prefix=${venv}/cache`, file]),
    }
  }

  /** Runs a program that reports its checks as those of the interop suite do. */
  #run(
    { name, dir, kind, checks, report },
    [command, ...args],
    { limitMs = PROGRAM_MS_MAX, ...options } = {},
  ) {
    return this.#withBroker({ kind, dir, ...options }, (target) =>
      runProgram({
        suite: name,
        command,
        args: [...args, ...checks],
        env: { ...target.env, PYTHONPATH: KIT },
        cwd: dir,
        logFile: join(dir, 'client.log'),
        limitMs,
        target,
        report,
      }),
    )
  }

  get #classPath() {
    return `${this.#java}/target/classes:${this.#java}/target/lib/*`
  }

  #installPython = (logDir) => installVenv(logDir, this.#python)

  #buildJava = async (logDir) => {
    requireTools(javaNeeds)
    await downloadJars(this.#java)
    const own = readdirSync(this.#java).filter((name) => name.endsWith('.java'))
    const sources = [...SHARED_JAVA, ...own.map((name) => join(this.#java, name))]
    await compileChanged({
      sources,
      classes: `${this.#java}/target/classes`,
      classPath: this.#classPath,
      logDir,
    })
  }
}
