import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runTool } from './run-tool.ts'

const COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies'
const COPY_OPTIONS = ['-DoutputDirectory=target/lib', '-DincludeScope=runtime']

/** Downloads the dependencies of a folder's pom.xml, unless its target/ has them. @returns their class path */
export async function downloadJars(dir: string): Promise<string> {
  const [pom, stamp] = [readFileSync(join(dir, 'pom.xml')), join(dir, 'target/downloaded.xml')]
  if (!existsSync(stamp) || !readFileSync(stamp).equals(pom)) {
    rmSync(join(dir, 'target'), { recursive: true, force: true })
    await runTool(
      'env',
      ['MAVEN_OPTS=-XX:TieredStopAtLevel=1', 'mvn', '-B', '-q', COPY_JARS, ...COPY_OPTIONS],
      dir,
    )
    writeFileSync(stamp, pom)
  }
  return join(dir, 'target/lib/*')
}
