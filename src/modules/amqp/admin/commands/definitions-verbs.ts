import { required } from '../../../../admin/option.ts'
import { apiOptions } from '../../../../admin/rabbitmq-links.ts'
import { done, type Verb, verb } from '../../../../admin/verb.ts'
import { importDefinitions, reportOutput } from '../rabbitmq/definitions.ts'
import { ManagementApi, pathOf } from '../rabbitmq/management-api.ts'

const importVerb = verb('definitions', 'import', {
  about: "add the users, virtual hosts, policies, exchanges, queues and bindings of RabbitMQ's definitions",
  options: { file: required('path', 'definitions.json'), ...apiOptions },
  positional: ['file'],
  isLocal: true,
  async run(context, { api, file, vhost }) {
    const { content } = context.readFile(file)
    const target = await ManagementApi.open(context, 'target', api)
    await target.checkIsTernmq()
    return reportOutput(await importDefinitions(target, vhost, content))
  },
})

const exportVerb = verb('definitions', 'export', {
  about: "write definitions in RabbitMQ's format, with password hashes",
  options: { file: required('path', 'the file to write'), ...apiOptions },
  positional: ['file'],
  isLocal: true,
  async run(context, { api, file, vhost }) {
    const target = await ManagementApi.open(context, 'target', api)
    context.writeFile(
      file,
      `${JSON.stringify(await target.json(pathOf('definitions', vhost)), undefined, 2)}\n`,
    )
    return done(`Wrote ${file}.`, { file })
  },
})

export const definitionsVerbs: readonly Verb[] = [importVerb, exportVerb]
