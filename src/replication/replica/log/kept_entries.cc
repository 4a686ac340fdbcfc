#include "replication/replica/log/kept_entries.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "replication/shard_folder.h"

namespace kvstore::replication {
namespace {

// A run's file: CRC-32C of what follows (4 bytes), then for each entry term (varint), kind (1 byte)
// and payload (length-prefixed).
Bytes encode_run(const std::vector<raft::Entry>& entries, std::size_t bytes) {
    Bytes content;
    content.reserve(sizeof(std::uint32_t) + bytes);
    put_fixed(content, std::uint32_t{0});
    for (const raft::Entry& entry : entries) {
        put_varint(content, entry.term.value());
        put_fixed(content, static_cast<std::uint8_t>(entry.kind));
        put_length_prefixed(content, entry.data.view());
    }
    store_fixed(content.data(), crc32c(ByteView(content).substr(sizeof(std::uint32_t))));
    return content;
}

// Errors: kCorruption.
Result<std::vector<raft::Entry>> decode_run(Bytes content, Index first, Index last) {
    const auto owner = std::make_shared<const Bytes>(std::move(content));
    Decoder decoder(*owner);
    const auto checksum = decoder.fixed<std::uint32_t>();
    std::vector<raft::Entry> entries;
    if (decoder.ok() && checksum == crc32c(decoder.rest())) {
        for (Index index = first; decoder.ok() && !decoder.at_end(); index = index.next()) {
            raft::Entry& entry = entries.emplace_back();
            entry.term = Term(decoder.varint());
            entry.index = index;
            entry.kind = static_cast<raft::EntryKind>(decoder.fixed<std::uint8_t>());
            entry.data = raft::Payload(owner, decoder.length_prefixed());
        }
    }
    if (!decoder.at_end() || entries.empty() || entries.back().index != last) {
        return Status(Code::kCorruption, "the file is damaged");
    }
    return entries;
}

}  // namespace

std::string kept_folder(ShardId shard) {
    return shard_folder(shard) + "/kept";
}

KeptEntries::KeptEntries(env::Env& env,
                         std::string folder,
                         KeptBudget& budget,
                         Callback<void()> on_loaded)
    : env_(env),
      folder_(std::move(folder)),
      budget_(budget),
      on_loaded_(std::move(on_loaded)),
      gate_(env.scheduler) {}

KeptEntries::~KeptEntries() {
    for (const Run& run : runs_) {
        budget_.bytes -= run.bytes;
        budget_.unwritten -= run.place == Place::kMemory ? run.bytes : 0;
    }
}

async::Task<void> KeptEntries::stop() {
    co_await gate_.close();
}

// ---- entries come and go ----

void KeptEntries::push(raft::Entry entry, Term before) {
    KVSTORE_ASSERT(empty() || entry.index == last_index().next());
    if (empty()) {
        before_ = before;
    }
    if (empty() || runs_.back().bytes >= kRunBytes) {
        runs_.push_back({.number = next_number_++, .first = entry.index});
    }
    Run& run = runs_.back();
    if (run.terms.empty() || run.terms.back().term != entry.term) {
        run.terms.push_back({.index = entry.index, .term = entry.term});
    }
    const std::size_t bytes = raft::entry_bytes(entry);
    run.last = entry.index;
    run.bytes += bytes;
    budget_.bytes += bytes;
    run.entries.push_back(std::move(entry));
    budget_.unwritten += bytes;
    if (budget_.bytes.value() > budget_.bytes_max) {
        give_up("the entries exceed their disk budget");
    } else if (budget_.unwritten.value() > kGiveUpTimes * budget_.unwritten_max) {
        give_up("the disk does not keep up");
    } else if (!is_writing_ && next_to_write() != nullptr) {
        is_writing_ = gate_.spawn(write_runs());
    }
}

void KeptEntries::release(Index index) {
    while (!empty() && runs_.front().last <= index) {
        pop_front();
    }
}

void KeptEntries::clear() {
    while (!empty()) {
        pop_front();
    }
}

void KeptEntries::pop_front() {
    const Run& run = runs_.front();
    before_ = run.terms.back().term;
    budget_.bytes -= run.bytes;
    if (run.place == Place::kMemory) {
        budget_.unwritten -= run.bytes;
    } else {
        gate_.spawn(remove_file(run.number));
    }
    runs_.pop_front();
}

void KeptEntries::give_up(std::string_view why) {
    log_warning("discarding the log entries that a replica lacks; it will be sent a new snapshot",
                {{"folder", folder_},
                 {"first", first_index().value()},
                 {"last", last_index().value()},
                 {"reason", why},
                 {"help", "if this recurs, raise cluster.state_rate or reduce the write load"}});
    clear();
}

// ---- what peers ask for ----

KeptEntries::Run* KeptEntries::find_run(std::uint64_t number) {
    if (empty() || number < runs_.front().number || number > runs_.back().number) {
        return nullptr;
    }
    return &runs_[number - runs_.front().number];
}

const KeptEntries::Run& KeptEntries::run_of(Index index) const {
    const auto behind = std::ranges::upper_bound(runs_, index, {}, &Run::first);
    return *std::prev(behind);
}

std::optional<Term> KeptEntries::term(Index index) const {
    if (empty() || index.next() < first_index() || index > last_index()) {
        return std::nullopt;
    }
    if (index < first_index()) {
        return before_;
    }
    const std::vector<TermStart>& terms = run_of(index).terms;
    const auto behind = std::ranges::upper_bound(terms, index, {}, &TermStart::index);
    return std::prev(behind)->term;
}

raft::LogAnswer KeptEntries::entries(Index low,
                                     Index high,
                                     std::size_t bytes_max,
                                     std::vector<raft::Entry>& out) {
    KVSTORE_ASSERT(!empty() && low >= first_index() && low <= last_index());
    Run& run = *find_run(run_of(low).number);
    run.asked_at = ++use_;
    if (run.entries.empty()) {
        if (!run.is_loading) {
            run.is_loading = gate_.spawn(load(run.number));
        }
        return raft::LogAnswer::kNotLoaded;
    }
    std::size_t bytes = 0;
    for (Index index = low; index < high && index <= run.last; index = index.next()) {
        const raft::Entry& entry = run.entries[raft::count_between(run.first, index)];
        bytes += raft::entry_bytes(entry);
        if (bytes > bytes_max && index > low) {
            break;
        }
        out.push_back(entry);
    }
    return raft::LogAnswer::kOk;
}

// ---- files ----

std::string KeptEntries::path_of(std::uint64_t number) const {
    return folder_ + "/" + std::to_string(number);
}

KeptEntries::Run* KeptEntries::next_to_write() {
    if (empty() || budget_.unwritten.value() <= budget_.unwritten_max) {
        return nullptr;
    }
    Run* const run = find_run(std::max(written_to_ + 1, runs_.front().number));
    return run != nullptr && run->bytes >= kRunBytes ? run : nullptr;
}

// One after the other.
async::Task<void> KeptEntries::write_runs() {
    for (const Run* next = next_to_write(); next != nullptr && !gate_.is_closing();
         next = next_to_write()) {
        const std::uint64_t number = next->number;
        const Status written = co_await write(number, encode_run(next->entries, next->bytes));
        written_to_ = number;
        Run* const run = find_run(number);
        if (run == nullptr) {
            co_await remove_file(number);  // nobody needs it any more
        } else if (written.ok()) {
            run->place = Place::kBoth;
            budget_.unwritten -= run->bytes;
            forget_least_used();
        } else {
            give_up(written.message());
        }
    }
    is_writing_ = false;
}

async::Task<Status> KeptEntries::write(std::uint64_t number, Bytes content) {
    KVSTORE_CO_TRY(const env::DiskSpace space, co_await env_.disk.space());
    if (space.available < space.total / kFreeShare + content.size()) {
        co_return Status(Code::kDiskFull, "disk space is low");
    }
    // Each time: a state that was received takes the folder away (settle_received_state()).
    KVSTORE_CO_TRY_OK(co_await env_.disk.create_directories(folder_));
    const env::OpenOptions options{.create = true};
    KVSTORE_CO_TRY(const auto file, co_await env_.disk.open(path_of(number), options));
    co_return co_await file->write(0, content);
}

async::Task<void> KeptEntries::load(std::uint64_t number) {
    // Generous: the checksum tells whether it is the right one.
    const std::uint64_t size_max = 2 * find_run(number)->bytes + kRunBytes;
    auto read = co_await env::read_file(&env_.disk, path_of(number), size_max);
    const Status loaded = read.ok() ? take_loaded(number, *std::move(read)) : read.status();
    if (!loaded.ok() && find_run(number) != nullptr) {
        give_up(loaded.message());
    }
    if (!gate_.is_closing()) {
        on_loaded_();
    }
}

Status KeptEntries::take_loaded(std::uint64_t number, Bytes content) {
    Run* const run = find_run(number);
    if (run == nullptr) {
        return {};  // nobody needs it any more
    }
    run->is_loading = false;
    KVSTORE_TRY(run->entries, decode_run(std::move(content), run->first, run->last));
    run->place = Place::kBoth;
    forget_least_used();
    return {};
}

void KeptEntries::forget_least_used() {
    std::vector<Run*> loaded;
    for (Run& run : runs_) {
        if (run.place == Place::kBoth) {
            loaded.push_back(&run);
        }
    }
    if (loaded.size() > kLoadedMax) {
        Run* const least = *std::ranges::min_element(loaded, {}, &Run::asked_at);
        least->entries = {};
        least->place = Place::kFile;
    }
}

async::Task<void> KeptEntries::remove_file(std::uint64_t number) {
    const Status removed = co_await env_.disk.remove(path_of(number));
    if (!removed.ok()) {
        log_warning("a file of log entries could not be removed; the next start retries",
                    {{"file", path_of(number)}, {"reason", removed.to_string()}});
    }
}

}  // namespace kvstore::replication
