#include "storage/tiered/testing/engine_trial.h"

#include <algorithm>
#include <chrono>

namespace kvstore::storage::tiered {
namespace {

constexpr std::uint64_t kKeyCount = 200;
constexpr std::uint64_t kValueBytesMax = 1000;
// Most keys of kCurrent exist, and a part of the other tables' keys.
constexpr std::uint64_t kDataBytes = kKeyCount * kValueBytesMax * 3 / 4;
constexpr std::size_t kProbesMax = 8;

std::optional<Bytes> found_if(bool found, ByteView value) {
    return found ? std::optional<Bytes>(value) : std::nullopt;
}

}  // namespace

EngineTrial::EngineTrial(std::uint64_t seed, std::uint64_t budget_percent, bool evicts)
    : random_(seed), budget_bytes_(kDataBytes * budget_percent / 100) {
    options_.evicts = evicts;
    options_.cuts = CutOptions::with_cuts_of(std::uint64_t{4096} << random_.below(10));
}

void EngineTrial::expect(bool holds, const std::string& what) {
    if (!holds && fault_.empty()) {
        fault_ = what + ", after " + std::to_string(writes_.size()) + " writes";
    }
}

// The disk may be full or failing, which loses nothing.
void EngineTrial::expect_passing(const Status& status, const char* what) {
    expect(status.ok() || status.code() == Code::kDiskFull || status.code() == Code::kIoError ||
               status.code() == Code::kUnavailable,
           std::string(what) + ": " + status.to_string());
}

Table EngineTrial::any_table() {
    return random_.chance(3, 4) ? Table::kCurrent : static_cast<Table>(random_.below(kTableCount));
}

// A few keys are busy, so that writes meet the reads that are under way.
Bytes EngineTrial::any_key() {
    const std::uint64_t number = random_.below(random_.chance(1, 3) ? 6 : kKeyCount);
    return number == 0 ? Bytes() : "a long prefix " + std::to_string(number * 37);
}

EngineTrial::Value EngineTrial::value_in(const Tables& tables, Table table, ByteView key) {
    const Rows& rows = tables[static_cast<std::size_t>(table)];
    const auto found = rows.find(key);
    return found != rows.end() ? Value(found->second) : std::nullopt;
}

void EngineTrial::note(const Write& write) {
    Rows& rows = tables_[static_cast<std::size_t>(write.table)];
    if (write.value) {
        rows[write.key] = *write.value;
    } else {
        rows.erase(rows.lower_bound(write.key),
                   write.to.empty() ? rows.end() : rows.lower_bound(write.to));
    }
    std::erase_if(watches_, [](const auto& watch) { return watch.expired(); });
    for (const auto& known : watches_) {
        const std::shared_ptr<Watch> watch = known.lock();
        watch->values.insert(value_in(tables_, Table::kCurrent, watch->key));
    }
}

void EngineTrial::go_back_to(Index applied) {
    const bool is_known = applied >= durable_ && applied.value() < write_counts_.size();
    expect(is_known, "it opens at index " + std::to_string(applied.value()));
    if (is_known) {
        write_counts_.resize(applied.value() + 1);
        writes_.resize(write_counts_.back());
    }
    tables_ = {};
    watches_.clear();
    for (const Write& write : writes_) {
        note(write);
    }
}

async::Task<bool> EngineTrial::live(env::Env* env, int steps) {
    options_.memory = make_shared_memory(budget_bytes_);
    auto opened = co_await open_engine(env, "shard", options_);
    if (!opened.ok()) {
        expect(opened.status().code() == Code::kIoError, opened.status().to_string());
        co_return is_sound();
    }
    Life life{*env, *std::move(opened), nullptr, async::Gate(env->scheduler)};
    life.reader = life.engine->add_reader();
    go_back_to(life.engine->applied_index());
    life.probes.spawn(read_snapshot(&life));
    for (; steps > 0 && fault_.empty(); --steps) {
        co_await step(&life);
        durable_ = life.engine->durable_index();
    }
    co_await commit(&life);
    life.probes.spawn(read_snapshot(&life));
    co_await life.probes.close();
    load_count_ += life.engine->statistics().load_count;
    life.reader.reset();
    expect_passing(co_await life.engine->close(), "close");
    co_return is_sound();
}

async::Task<void> EngineTrial::step(Life* life) {
    const std::uint64_t kind = random_.below(100);
    if (kind < 41) {
        write(*life, any_table(), any_key());
    } else if (kind < 45) {
        co_await replace_fetched(life);
    } else if (kind < 60) {
        co_await commit(life);
    } else if (kind < 76) {
        find(*life, any_table(), any_key());
    } else if (kind < 78) {
        find_run(*life);
    } else if (kind < 90) {
        start_probe(*life);
    } else if (kind < 91) {
        co_await prefetch_range(life);
    } else if (kind < 93) {
        life->engine->tend();
    } else if (kind < 98) {
        co_await async::yield(life->env.scheduler);
    } else {
        co_await life->env.clock.sleep(std::chrono::microseconds(random_.below(3000)));
    }
}

// As the apply loop does.
async::Task<void> EngineTrial::replace_fetched(Life* life) {
    std::vector<Bytes> keys(random_.below(16));
    for (Bytes& key : keys) {
        key = any_key();
    }
    const Status fetched = co_await life->engine->prefetch_to_write(keys, SIZE_MAX);
    expect(fetched.ok(), fetched.to_string());
    life->engine->hint_all(std::vector<ByteView>(keys.begin(), keys.end()));
    for (std::size_t i = 0; i < keys.size(); ++i) {
        write(*life, Table::kCurrent, keys[random_.below(keys.size())]);
        find(*life, Table::kCurrent, keys[random_.below(keys.size())]);
    }
}

void EngineTrial::write(Life& life, Table table, Bytes key) {
    Write write{.table = table, .key = std::move(key), .to = {}, .value = {}};
    const std::uint64_t kind = random_.below(1000);
    const Value old = value_in(tables_, table, write.key);
    if (kind >= 500 && kind < 800 && table == Table::kCurrent && old) {
        write.value = find_and_replace(life, write.key, old->size());
    } else if (kind < 800) {
        const std::string head = std::to_string(++value_count_);
        const Bytes tail(random_.below(kValueBytesMax), 'v');
        write.value = kind < 20 ? Bytes() : head + tail;
        life.engine->put(write.table, write.key, kind < 20 ? "" : head, kind < 20 ? "" : tail);
    } else if (kind < 990) {
        write.to = write.key + '\0';
        life.engine->erase(write.table, write.key);
    } else {
        write.key = kind < 994 ? Bytes() : write.key;
        write.to = write.key.empty() ? Bytes() : prefix_end(write.key.substr(0, 15));
        life.engine->erase_range(write.table, write.key, write.to);
    }
    life.is_in_batch = true;
    note(writes_.emplace_back(std::move(write)));
}

// Returns: the new value. Its size is near the old one, so it often suits the old row's slot.
Bytes EngineTrial::find_and_replace(Life& life, const Bytes& key, std::size_t old_size) {
    const std::string head = std::to_string(++value_count_);
    const std::size_t size = old_size + random_.below(17);
    const Bytes tail(size - std::min(size, head.size() + 8),
                     static_cast<char>('a' + (value_count_ % 26)));
    Engine& engine = *life.engine;
    ByteView before;
    const bool is_found = engine.find(Table::kCurrent, key, &before) == Lookup::kFound;
    engine.replace(key, head, tail);
    ByteView after;
    if (is_found && engine.is_resident() &&
        engine.find(Table::kCurrent, key, &after) == Lookup::kFound &&
        after.data() == before.data()) {
        ++overwrite_count_;
    }
    return head + tail;
}

async::Task<void> EngineTrial::commit(Life* life) {
    const Index applied(write_counts_.size());
    write_counts_.push_back(writes_.size());
    life->is_in_batch = false;
    Status committed = life->engine->commit(applied);
    if (!committed.ok() && random_.chance(1, 2)) {
        committed = co_await life->engine->commit_when_ready(applied);
    }
    expect_passing(committed, "commit");
}

void EngineTrial::find(Life& life, Table table, const Bytes& key) {
    const Value expected = value_in(tables_, table, key);
    if (table == Table::kCurrent) {
        Bytes copy;
        const Lookup seen = life.reader->find(key, &copy);
        expect(seen == Lookup::kMustWait || found_if(seen == Lookup::kFound, copy) == expected,
               "another core reads a wrong row of " + key);
    }
    ByteView value;
    const Lookup found = life.engine->find(table, key, &value);
    if (found != Lookup::kMustWait) {
        expect(found_if(found == Lookup::kFound, value) == expected, "find is wrong of " + key);
        return;
    }
    expect(!life.engine->is_resident(), "a resident engine has to wait");
    const Result<bool> exists = life.engine->find_blocking(table, key, &value);
    expect(exists.ok() && found_if(*exists, value) == expected, "find_blocking is wrong of " + key);
}

void EngineTrial::find_run(Life& life) {
    std::vector<Bytes> keys(random_.below(kRunKeysMax + 1));
    for (Bytes& key : keys) {
        key = any_key();
    }
    std::array<ByteView, kRunKeysMax> values;
    const std::size_t count =
        life.engine->find_all(std::vector<ByteView>(keys.begin(), keys.end()), values);
    expect(count == keys.size() || !life.engine->is_resident(), "a resident engine ends a run");
    for (std::size_t i = 0; i < count; ++i) {
        expect(found_if(values[i].data() != nullptr, values[i]) ==
                   value_in(tables_, Table::kCurrent, keys[i]),
               "find_all is wrong of " + keys[i]);
    }
}

async::Task<void> EngineTrial::prefetch_range(Life* life) {
    const Bytes from = any_key();
    const SliceBounds bounds{.count_max = 1 + random_.below(20)};
    const Result<KeySlice> slice = co_await life->engine->prefetch_range(from, Bytes(), bounds);
    expect(slice.ok(), slice.status().to_string());
    const Rows& rows = tables_[static_cast<std::size_t>(Table::kCurrent)];
    auto row = rows.lower_bound(from);
    for (std::size_t i = 0; slice.ok() && i < slice->keys.size() && fault_.empty(); ++i, ++row) {
        ByteView value;
        expect(row != rows.end() && slice->keys[i] == row->first &&
                   life->engine->find(Table::kCurrent, row->first, &value) == Lookup::kFound &&
                   value == row->second,
               "a slice is wrong from " + from);
    }
    expect(!fault_.empty() || slice->has_more == (row != rows.end()), "a slice ends wrongly");
}

// ---- reads that writes overtake ----

void EngineTrial::start_probe(Life& life) {
    if (life.probes.count() >= kProbesMax) {
        return;
    }
    const std::uint64_t kind = random_.below(40);
    if (kind < 20) {
        life.probes.spawn(load(&life, any_key()));
    } else if (kind < 32) {
        life.probes.spawn(prefetch(&life));
    } else if (kind < 37) {
        life.probes.spawn(read_view(&life));
    } else if (kind < 39) {
        life.probes.spawn(persist(&life));
    } else if (!life.is_in_batch) {
        life.probes.spawn(read_snapshot(&life));
    }
}

async::Task<void> EngineTrial::load(Life* life, Bytes key) {
    const auto watch = std::make_shared<Watch>();
    watch->key = key;
    watch->values.insert(value_in(tables_, Table::kCurrent, key));
    watches_.push_back(watch);
    const Result<Value> loaded = co_await life->engine->load(Table::kCurrent, key);
    expect(loaded.ok() && watch->values.contains(*loaded), "load is wrong of " + key);
}

async::Task<void> EngineTrial::prefetch(Life* life) {
    std::vector<Bytes> keys(random_.below(12));
    for (Bytes& key : keys) {
        key = any_key();
    }
    Engine& engine = *life->engine;
    auto fetching = random_.chance(1, 2) ? engine.prefetch(keys, SIZE_MAX)
                                         : engine.prefetch_to_write(keys, SIZE_MAX);
    const Status fetched = co_await std::move(fetching);
    expect(fetched.ok(), fetched.to_string());
}

async::Task<void> EngineTrial::persist(Life* life) {
    const Index wanted = life->engine->applied_index();
    const Status persisted = co_await life->engine->persist();
    expect_passing(persisted, "persist");
    expect(!persisted.ok() || life->engine->durable_index() >= wanted, "persist ends too early");
}

async::Task<void> EngineTrial::read_view(Life* life) {
    const std::unique_ptr<View> view = life->engine->view();
    const std::uint64_t seed = random_.next();
    std::string wrong;
    if (life->engine->view_blocks()) {
        const Tables then = tables_;
        co_await life->env.clock.sleep(std::chrono::microseconds(random_.below(10'000)));
        Callback<void()> work = [&] {
            wrong = walk(*view, then, seed);
        };
        co_await life->env.disk.run_blocking(std::move(work));
    } else {
        wrong = walk(*view, tables_, seed);
    }
    expect(wrong.empty(), wrong);
}

std::string EngineTrial::walk(View& view, const Tables& tables, std::uint64_t seed) {
    Random random(seed);
    const auto table = static_cast<Table>(random.chance(1, 2) ? 1 : random.below(kTableCount));
    const Rows& rows = tables[static_cast<std::size_t>(table)];
    const std::unique_ptr<Cursor> cursor = view.cursor(table);
    const auto before = [&rows](Rows::const_iterator row) {
        return row == rows.begin() ? rows.end() : std::prev(row);
    };
    auto row = rows.end();
    for (int move = 0; move < 60; ++move) {
        const Bytes key = "a long prefix " + std::to_string(random.below(kKeyCount) * 37);
        const std::uint64_t kind = random.below(row == rows.end() ? 3 : 16);
        if (kind == 0) {
            cursor->seek(key);
            row = rows.lower_bound(key);
        } else if (kind == 1) {
            cursor->seek_before(key);
            row = before(rows.lower_bound(key));
        } else if (kind == 2) {
            cursor->seek_to_last();
            row = before(rows.end());
        } else {
            kind < 10 ? cursor->next() : cursor->previous();
            row = kind < 10 ? std::next(row) : before(row);
        }
        if (!cursor->status().ok() || cursor->valid() != (row != rows.end()) ||
            (cursor->valid() && (cursor->key() != row->first || cursor->value() != row->second))) {
            return "a cursor is wrong after a move of kind " + std::to_string(kind);
        }
        ByteView value;
        const Result<bool> found = view.find(table, key, &value);
        if (!found.ok() || found_if(*found, value) != value_in(tables, table, key)) {
            return "a view is wrong of " + key;
        }
    }
    return {};
}

async::Task<void> EngineTrial::read_snapshot(Life* life) {
    const Tables then = tables_;
    const std::unique_ptr<SnapshotSource> source = life->engine->snapshot_source();
    expect(source->applied_index().value() + 1 == write_counts_.size(), "a snapshot's index");
    Tables read;
    for (;;) {
        auto rows = co_await source->next(30'000);
        if (!rows.ok() || rows->empty()) {
            expect(rows.ok() ? read == then : rows.status().code() == Code::kUnavailable,
                   "a snapshot is wrong");
            co_return;
        }
        for (SnapshotSource::Row& row : *rows) {
            read[static_cast<std::size_t>(row.table)].emplace(row.key, std::move(row.value));
        }
        co_await async::yield(life->env.scheduler);
    }
}

}  // namespace kvstore::storage::tiered
