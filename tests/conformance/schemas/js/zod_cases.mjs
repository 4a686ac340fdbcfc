// Prints, for each kind of field, zod's schemas of a record, and its verdicts on values.
import * as z from 'zod';

const uuid = '123e4567-e89b-42d3-a456-426614174000';
const tree = z.strictObject({ name: z.string(), get children() { return z.array(tree); } });
const cat = z.strictObject({ kind: z.literal('cat'), lives: z.int().max(9) });
const dog = z.strictObject({ kind: z.literal('dog'), email: z.email() });
const named = z.string().min(2).meta({ id: 'Named', description: 'A name', examples: ['Ada'] });

// The values of `format` without a pattern are not checked, so those kinds have only these values.
const unchecked = {
  url: [z.url(), 'https://example.com/a?b', 5],
  jwt: [z.jwt(), 'eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9.e30.c2ln', 5],
};
const kinds = {
  email: [z.email(), 'ada.l@example.com', '.a@example.com', 'a..b@example.com'],
  rfcEmail: [z.email({ pattern: z.regexes.rfc5322Email }), '"a b"@example.com'],
  unicodeEmail: [z.email({ pattern: z.regexes.unicodeEmail }), 'é@例え.jp'],
  uuid: [z.uuid(), uuid], uuidv4: [z.uuidv4(), uuid], guid: [z.guid(), uuid],
  hostname: [z.hostname(), 'a.example.com', 'a.'.repeat(126) + 'a', 'a.'.repeat(127) + 'a'],
  emoji: [z.emoji(), '😀👍🏽', '🇳🇱', '1'],
  base64: [z.base64(), 'aGk=', 'QUJD'.repeat(50000)], hex: [z.hex(), 'c0ffee'],
  nanoid: [z.nanoid(), 'V1StGXR8_Z5jdHi6B-myT'], cuid2: [z.cuid2(), 'tz4a98xxat96iws9zmbrgj3a'],
  ulid: [z.ulid(), '01ARZ3NDEKTSV4RRFFQ69G5FAV'], e164: [z.e164(), '+4930123456'],
  ipv4: [z.ipv4(), '192.0.2.1'], cidrv4: [z.cidrv4(), '192.0.2.0/24'], ipv6: [z.ipv6(), '2001:db8::1'],
  mac: [z.mac(), '00:1A:2B:3C:4D:5E'], hash: [z.hash('md5'), 'd41d8cd98f00b204e9800998ecf8427e'],
  date: [z.iso.date(), '2024-02-29', '2023-02-29'], time: [z.iso.time(), '23:59:01.5'],
  datetime: [z.iso.datetime(), '2026-03-01T12:00:00Z'],
  offset: [z.iso.datetime({ offset: true, local: true }), '2026-03-01T12:00:00+01:00'],
  duration: [z.iso.duration(), 'P1Y2M3DT4H5M6.5S', 'P3W', 'PT1H', 'P', 'PT', 'P1W1D'],
  affixes: [z.string().startsWith('a.').endsWith('-b').includes('x y'), 'a.x y-b'],
  lowercase: [z.string().lowercase(), 'é'], template: [z.templateLiteral([z.number(), 'px']), '1.5px'],
  password: [z.string().regex(/^(?=.*\d)(?=.*\p{Lu})\S{8,}$/u), 'Édouard12'],
  int: [z.int().positive(), 1], step: [z.number().multipleOf(0.01), 0.07, 19.99, 0.075],
  enum: [z.enum(['a', 'b']), 'a'], nullable: [z.email().nullable(), 'a@example.com'],
  record: [z.record(z.string(), z.number()), { a: 1 }], uuidRecord: [z.record(z.uuid(), z.int()), { [uuid]: 1 }],
  enumRecord: [z.record(z.enum(['a', 'b']), z.int()), { a: 1, b: 2 }],
  tuple: [z.tuple([z.string(), z.int()]), ['a', 1]], rest: [z.tuple([z.string()], z.int()), ['a', 1, 2]],
  tagged: [z.discriminatedUnion('kind', [cat, dog]), { kind: 'cat', lives: 9 }, { kind: 'dog', email: 'a@example.com' }],
  xor: [z.xor([z.int(), z.number().min(1)]), 0, 1, 1.5],
  both: [z.intersection(z.looseObject({ a: z.string() }), z.looseObject({ b: z.int() })), { a: 'x', b: 1 }],
  tree: [tree, { name: 'a', children: [{ name: 'b', children: [] }] }],
  json: [z.array(z.json()), [{ a: [1, null] }]], never: [z.array(z.never()), []],
  reused: [z.tuple([named, named.max(3)]), ['Ada', 'Bob'], ['Ada', 'Carl']],
  many: [z.array(z.iso.datetime()), Array(20000).fill('2026-03-01T12:00:00Z')],
};

// The value with one small change, in many ways.
function* neighbours(value) {
  if (JSON.stringify(value).length > 300) return;
  if (typeof value === 'string') {
    const letters = [...value];
    for (let at = 0; at < Math.min(letters.length, 40); at++) {
      for (const put of ['', '.', '9', 'T']) yield letters.toSpliced(at, 1, put).join('');
    }
  } else if (typeof value === 'number') {
    yield* [value + 1, -value, String(value)];
  } else if (value) {
    const copy = () => structuredClone(value);
    yield Object.assign(copy(), Array.isArray(value) ? { [value.length]: 1 } : { more: 1 });
    for (const [name, each] of Object.entries(value)) {
      yield Array.isArray(value) ? value.toSpliced(name, 1) : { ...value, [name]: undefined };
      for (const other of [null, ...neighbours(each)]) yield Object.assign(copy(), { [name]: other });
    }
  }
}

const cases = [];
for (const [name, [kind, ...given]] of Object.entries({ ...kinds, ...unchecked })) {
  const record = z.strictObject({ v: kind });
  const more = name in unchecked ? [] : [null, true, 1, 1.5, '', 'x', [], {}, ...given.flatMap((each) => [...neighbours(each)])];
  const values = [...given, ...more].map((v) => JSON.parse(JSON.stringify({ v })));
  for (const target of ['draft-2020-12', 'draft-7']) {
    const schema = z.toJSONSchema(record, { target });
    cases.push({ name: `${name} ${target}`, schema, values, verdicts: values.map((each) => record.safeParse(each).success) });
  }
}
console.log(JSON.stringify(cases));
