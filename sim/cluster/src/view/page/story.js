// Shows the story of a run, and switches between it and the timeline. The fragment of the address decides: the story
// is shown if it is empty or `line=NUMBER`, and any other one is a place on the timeline.
const byId = (id) => document.getElementById(id);
const story = JSON.parse(byId('story-data').textContent);

/** The index of the line at the cursor. */
let cursor = 0;
/** The element of each line. */
const items = [];

/** A new element. Strings among its children become text, never markup. */
function element(tag, className, ...children) {
  const made = document.createElement(tag);
  made.className = className;
  made.append(...children);
  return made;
}

/** A strip of the drawing in each layout, of which the style sheet shows one. Its text is escaped already. */
function drawing(strips) {
  const cell = element('div', 'drawing');
  for (const [number, layout] of story.layouts.entries()) {
    const strip = element('div', number === 0 ? 'wide' : 'narrow');
    strip.innerHTML = strips[number];

    for (const centre of layout.centres) {
      const lifeline = element('i', 'lifeline');
      lifeline.style.left = `${(100 * centre) / layout.width}%`;
      strip.prepend(lifeline);
    }
    cell.append(strip);
  }
  return cell;
}

const seconds = (line) => `${(line.us / 1e6).toFixed(3)} s`;
/** The timeline of a long run lacks its beginning, and with it the events of some lines. */
const placeOf = (line) => (line.shown === null ? '#timeline' : `#at=${line.shown}&chain=1`);

function lineItem(line, index) {
  const time = element('a', 'time', seconds(line));
  time.href = placeOf(line);
  time.title = 'Show this event on the timeline';

  const strips = drawing(line.drawings);
  strips.setAttribute('aria-hidden', 'true');

  const item = element('li', 'line', element('div', 'words', time, element('p', '', line.sentence)), strips);
  item.classList.toggle('surprise', line.is_surprise);
  item.classList.toggle('band', !line.has_lane);
  item.classList.toggle('fault', line.fault !== null);
  item.addEventListener('click', () => moveTo(index));
  return item;
}

/** Prose in which `code`, **strong** and *stressed* words are marked as in Markdown. */
function prose(text) {
  const parts = text.split(/(`[^`]+`|\*\*[^*]+\*\*|\*[^*\s][^*]*\*)/);
  return parts.map((part, index) => {
    if (index % 2 === 0) return part;
    if (part.startsWith('`')) return element('code', '', part.slice(1, -1));
    if (part.startsWith('**')) return element('strong', '', part.slice(2, -2));
    return element('em', '', part.slice(1, -1));
  });
}

function commentItem(comment) {
  const item = element('li', 'comment');
  for (const paragraph of comment.split(/\n\s*\n/)) {
    const heading = paragraph.match(/^#+ (.*)$/);
    item.append(heading ? element('h2', '', heading[1]) : element('p', '', ...prose(paragraph)));
  }
  return item;
}

/** Commands that follow each other share an item. */
function addCommand(list, command) {
  if (command.comment) list.append(commentItem(command.comment));
  if (!command.text) return;

  if (!list.lastElementChild?.classList.contains('commands')) {
    list.append(element('li', 'commands', element('div', 'words'), drawing(['', ''])));
  }
  list.lastElementChild.firstElementChild.append(element('code', '', command.text));
}

function build() {
  const list = byId('lines');
  const commands = [...story.commands];
  byId('titles').append(drawing(story.layouts.map((layout) => layout.titles)));

  for (const [index, line] of story.lines.entries()) {
    while (commands.length > 0 && commands[0].event <= line.event) addCommand(list, commands.shift());
    items.push(lineItem(line, index));
    list.append(items[index]);
  }
  for (const command of commands) addCommand(list, command);

  if (items.length === 0) {
    list.append(commentItem('No client was told anything, and no fault struck.'));
    byId('cursor').hidden = true;
  }
}

function replicaItem(replica) {
  const records = element('ol', 'records');
  if (replica.earlier > 0) records.append(element('li', 'more', `${replica.earlier} more`));
  for (const [offset, name] of replica.records) {
    const state = offset < replica.high_watermark ? 'committed' : 'uncommitted';
    records.append(element('li', state, element('small', '', String(offset)), name));
  }
  if (replica.records.length === 0) records.append(element('li', 'more', 'no record'));

  const name = element('div', 'name', element('b', '', replica.node), ` ${replica.role} ${replica.partition}`);
  return element('div', 'replica', name, records);
}

function showCursor() {
  const line = story.lines[cursor];
  if (!line) return;

  for (const [index, item] of items.entries()) item.setAttribute('aria-current', String(index === cursor));
  byId('place').textContent = `${cursor + 1} of ${items.length}`;
  byId('earlier').disabled = cursor === 0;
  byId('later').disabled = cursor === items.length - 1;
  byId('event').href = placeOf(line);
  byId('to-story').href = `#line=${cursor + 1}`;

  const replicas = line.replicas.map(replicaItem);
  byId('replicas').replaceChildren(...replicas);
  byId('legend').hidden = replicas.length === 0;
  if (replicas.length === 0) byId('replicas').append(element('p', 'none', 'No replica takes part here.'));
}

const within = (index) => Math.max(0, Math.min(index, items.length - 1));

function moveTo(index) {
  cursor = within(index);
  history.replaceState(null, '', `#line=${cursor + 1}`);
  showCursor();
  items[cursor]?.scrollIntoView({ block: 'nearest' });
}

function moveToFailure() {
  const failure = story.lines.findIndex((line) => line.is_failure);
  moveTo(failure < 0 ? items.length - 1 : failure);
}

function moveToSurprise() {
  const surprises = [...story.lines.keys()].filter((index) => story.lines[index].is_surprise);
  moveTo(surprises.find((index) => index > cursor) ?? surprises[0] ?? cursor);
}

function followAddress() {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const isStory = fragment.size === 0 || fragment.has('line');
  byId('story').hidden = !isStory;
  byId('timeline').hidden = isStory;
  byId('to-story').setAttribute('aria-current', String(isStory));
  byId('to-timeline').setAttribute('aria-current', String(!isStory));
  if (!isStory) return;

  cursor = within((Number.parseInt(fragment.get('line'), 10) || 1) - 1);
  showCursor();
  if (fragment.has('line')) items[cursor]?.scrollIntoView({ block: 'center' });
}

const KEYS = {
  ArrowDown: () => moveTo(cursor + 1),
  ArrowUp: () => moveTo(cursor - 1),
  j: () => moveTo(cursor + 1),
  k: () => moveTo(cursor - 1),
  Home: () => moveTo(0),
  End: () => moveTo(items.length - 1),
  s: moveToSurprise,
  f: moveToFailure,
  t: () => byId('event').click(),
};

function onKey(event) {
  if (byId('story').hidden || event.metaKey || event.ctrlKey || event.altKey) return;
  if (!Object.hasOwn(KEYS, event.key)) return;
  event.preventDefault();
  KEYS[event.key]();
}

// The page of a served cluster has only the timeline.
if (story) {
  byId('views').hidden = false;
  build();
  showCursor();
  followAddress();

  window.addEventListener('hashchange', followAddress);
  document.addEventListener('keydown', onKey);
  byId('earlier').addEventListener('click', KEYS.k);
  byId('later').addEventListener('click', KEYS.j);
  byId('verdict').addEventListener('click', (event) => {
    if (!byId('story').hidden && event.target.classList.contains('bad')) moveToFailure();
  });
}
