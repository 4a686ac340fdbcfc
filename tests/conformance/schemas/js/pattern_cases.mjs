// Prints random patterns as schemas, with the verdicts of JavaScript. Arguments: a seed, and their number.
let state = Number(process.argv[2]);
const below = (count) => Math.floor((state = (state * 48271) % 2147483647) / 7) % count;
const choose = (...all) => all[below(all.length)];
const several = (most, make) => Array.from({ length: below(most + 1) }, make).join('');

function term(depth) {
  const dice = below(depth > 2 ? 7 : 11);
  if (dice === 6) return choose('^', '$', '\\b', '\\B');
  if (dice > 8) return `(?${choose('=', '!')}${choice(depth + 1)})`;
  if (dice > 6) return `(${choose('', '?:')}${choice(depth + 1)})${choose('', '?', '*', '+', '{1,2}')}`;
  const set = choose('a', 'b', 'A', 'é', '\\u{1F600}', '.', '[ab]', '[aA]', '[^a]', '\\d', '\\W', '\\s', '\\p{Ll}', '[]');
  return set + choose('', '', '', '?', '*', '+?', '{2}', '{0,2}', '{2,}');
}
const choice = (depth) => [0, ...several(1, () => 0)].map(() => term(depth) + several(2, () => term(depth))).join('|');

const texts = Array.from({ length: 60 }, () => several(6, () => choose('a', 'a', 'b', 'A', 'é', '😀', '1', ' ', '\n')));
// V8 also tries to match between the halves of a surrogate pair, unless it is told where to start.
const isFound = (pattern, text) => new RegExp(`^[^]*?(?:${pattern})`, 'u').test(text);
const cases = Array.from({ length: Number(process.argv[3]) }, () => {
  const pattern = choose(choice(0), `^(?:${choice(0)})$`);
  const schema = { properties: { v: { pattern } } };
  return { name: pattern, schema, values: texts.map((v) => ({ v })), verdicts: texts.map((each) => isFound(pattern, each)) };
});
console.log(JSON.stringify(cases));
