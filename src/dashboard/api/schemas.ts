import { statuses } from '../http-error.ts'
import { booleanField, count, text, texts } from './fields.ts'

const result = {
  columns: texts('the fields of the rows that the command line shows'),
  text: text('what was done; for a preview, what would be done'),
  notes: texts('hints for people'),
  warnings: texts('such as a broker that was left out'),
  failure: text('what failed although there is a result'),
  confirm: text('of a preview: the value of confirm that the call needs'),
  command: text('the same call for a shell, without secrets'),
}

const error = {
  statusCode: count('the HTTP status'),
  error: text('the name of the status'),
  message: text('what has happened, for people'),
  kind: text(`for programs: ${Object.keys(statuses).sort().join(', ')}`),
}

/** The JSON schemas of the request and response bodies that all commands share. */
export const schemas = {
  Result: {
    type: 'object',
    description: 'In rows and records, an unknown value is left out or null.',
    properties: result,
    required: ['notes', 'warnings', 'command'],
  },
  Error: { type: 'object', properties: error, required: Object.keys(error) },
  Line: {
    type: 'object',
    description: 'One line of a stream. The last one has the fields of Result or Error.',
    properties: {
      type: { type: 'string', enum: ['alive', 'row', 'progress', 'warning', 'dropped', 'result', 'error'] },
      done: count('of progress'),
      total: count('of progress'),
      about: text('of progress'),
      count: count('rows that were dropped, because the reader was too slow'),
      ...result,
      ...error,
    },
    required: ['type'],
  },
  Login: {
    type: 'object',
    properties: { user: text('the access key'), secret: text('the secret key') },
    required: ['user', 'secret'],
  },
  Session: {
    type: 'object',
    properties: {
      user: { type: ['string', 'null'] },
      needsLogin: booleanField('whether users exist'),
      isLoggedIn: booleanField('whether the cookie belongs to a session'),
      loginProblem: text('why no login is possible on this connection'),
      hasSignOn: booleanField('whether people can log in at an identity provider'),
      isReadOnly: booleanField('whether changes are refused'),
      version: text('the version of TernMQ'),
      namesrv: texts('the NameServers. Empty before a login that is needed'),
      idleMinutes: count('idle time after which a session ends'),
    },
    required: ['user', 'needsLogin', 'isLoggedIn', 'isReadOnly', 'version', 'namesrv', 'idleMinutes'],
  },
} as const
