#include "security/audit_log.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/text/ascii.h"

namespace kvstore::security {
namespace {

constexpr std::size_t kNumberDigits = 20;
constexpr std::uint64_t kAuditFileBytes = 2U << 20U;
// One flush may add all that waits, with every byte escaped.
constexpr std::uint64_t kAuditFileBytesMax = kAuditFileBytes + (8 * AuditLog::kWaitingBytesMax);

std::string audit_path(std::uint64_t first) {
    return "audit/" + with_zeros(first, kNumberDigits) + ".log";
}

Status breach(const std::string& what) {
    return {Code::kCorruption, what};
}

// Whole lines behind a changed one are no part of the chain, but they are evidence.
async::Task<Status> keep_tail(env::Disk* disk, std::string path, Bytes tail) {
    if (!tail.contains('\n')) {
        co_return Status();
    }
    co_return co_await env::write_file_atomically(disk, path + ".tail", std::move(tail));
}

}  // namespace

AuditLog::AuditLog(env::Env& env, std::uint64_t bytes_max)
    : env_(env), bytes_max_(bytes_max), turn_(env.scheduler, 1) {}

void AuditLog::add(AuditEvent event) {
    if (waiting_bytes_ >= kWaitingBytesMax && !event.changes_rules()) {
        ++lost_count_;
        return;
    }
    waiting_bytes_ += sizeof(event) + event.user.size() + event.action.size() +
                      event.keyspace.size() + event.key.size();
    waiting_.push_back(std::move(event));
}

Status AuditLog::health() const {
    if (failure_.ok() && waiting_bytes_ >= kWaitingBytesMax / 2) {
        return {Code::kOverloaded, "its disk is too slow"};
    }
    return failure_;
}

std::uint64_t AuditLog::first() const {
    return sizes_.empty() ? durable_.count + 1 : sizes_.begin()->first;
}

async::Task<Status> AuditLog::flush() {
    co_await turn_.acquire();
    const Status written = co_await write_waiting();
    failure_ = written;
    turn_.release();
    co_return written;
}

async::Task<Status> AuditLog::write_waiting() {
    if (!is_open_) {
        KVSTORE_CO_TRY_OK(co_await open());
    }
    KVSTORE_CO_TRY_OK(co_await append());
    if (lost_count_ > 0) {
        waiting_.push_back({.event = "lost",
                            .at_ms = to_unix_ms(env_.clock.wall_now()),
                            .action = std::to_string(std::exchange(lost_count_, 0)) + " lines"});
    }
    waiting_bytes_ = 0;
    for (const AuditEvent& event : std::exchange(waiting_, {})) {
        append_audit_line(event, end_, unwritten_);
    }
    KVSTORE_CO_TRY_OK(co_await append());
    co_return co_await trim();
}

// Goes on behind the last line that continues its file.
async::Task<Status> AuditLog::open() {
    KVSTORE_CO_TRY_OK(co_await env_.disk.create_directories("audit"));
    KVSTORE_CO_TRY_OK(co_await env_.disk.sync_directory(""));
    KVSTORE_CO_TRY(const auto entries, co_await env_.disk.list("audit"));
    sizes_.clear();
    const env::OpenOptions to_read{.writable = false};
    for (const env::DirectoryEntry& entry : entries) {
        std::uint64_t first = 0;
        std::from_chars(entry.name.data(), entry.name.data() + entry.name.size(), first);
        if (first != 0 && "audit/" + entry.name == audit_path(first)) {
            KVSTORE_CO_TRY(const auto file, co_await env_.disk.open(audit_path(first), to_read));
            KVSTORE_CO_TRY(sizes_[first], co_await file->size());
        }
    }
    while (!sizes_.empty() && durable_.count == 0) {
        const std::uint64_t first = sizes_.rbegin()->first;
        const std::string path = audit_path(first);
        const auto text = co_await env::read_file(&env_.disk, path, kAuditFileBytesMax);
        KVSTORE_CO_TRY_OK(text.status().code() == Code::kIoError ? text.status() : Status());
        AuditMark end{.count = first - 1};
        const ByteView tail =
            follow_audit_lines(text.ok() ? ByteView(*text) : ByteView(), UINT64_MAX, end);
        if (end.count >= first) {
            KVSTORE_CO_TRY_OK(co_await keep_tail(&env_.disk, path, Bytes(tail)));
            durable_ = end;
            sizes_[first] = text->size() - tail.size();
            may_be_torn_ = true;
        } else {
            KVSTORE_CO_TRY_OK(co_await env_.disk.rename(path, path + ".unreadable"));
            sizes_.erase(first);
        }
    }
    end_ = durable_;
    is_open_ = true;
    co_return Status();
}

// Also makes durable what a start has found in the file.
async::Task<Status> AuditLog::cut_torn_tail() {
    const auto [first, size] = *sizes_.rbegin();
    const auto file = co_await env_.disk.open(audit_path(first), env::OpenOptions());
    if (file.status().code() != Code::kNotFound) {
        KVSTORE_CO_TRY_OK(file.status());
        KVSTORE_CO_TRY_OK(co_await (*file)->truncate(size));
        KVSTORE_CO_TRY_OK(co_await (*file)->sync());
    }
    may_be_torn_ = false;
    co_return Status();
}

async::Task<Status> AuditLog::append() {
    if (unwritten_.empty()) {
        co_return Status();
    }
    if (may_be_torn_) {
        KVSTORE_CO_TRY_OK(co_await cut_torn_tail());
    }
    std::unique_ptr<env::File> file = std::move(file_);
    if (file == nullptr || sizes_.rbegin()->second >= std::min(kAuditFileBytes, bytes_max_ / 4)) {
        const std::string path = audit_path(durable_.count + 1);
        const env::OpenOptions to_create{.create = true, .exclusive = true};
        file.reset();
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(path));  // of a write that failed
        KVSTORE_CO_TRY(file, co_await env_.disk.open(path, to_create));
        sizes_[durable_.count + 1] = 0;
        KVSTORE_CO_TRY_OK(co_await env_.disk.sync_directory("audit"));
    }
    std::uint64_t& size = sizes_.rbegin()->second;
    may_be_torn_ = true;
    KVSTORE_CO_TRY_OK(co_await file->write(size, unwritten_));
    KVSTORE_CO_TRY_OK(co_await file->sync());
    may_be_torn_ = false;
    size += std::exchange(unwritten_, {}).size();
    durable_ = end_;
    file_ = std::move(file);
    co_return Status();
}

std::uint64_t AuditLog::size() const {
    std::uint64_t total = 0;
    for (const auto& [first, bytes] : sizes_) {
        total += std::max<std::uint64_t>(bytes, env::kSectorSize);
    }
    return total;
}

async::Task<Status> AuditLog::trim() {
    while (size() > bytes_max_ && sizes_.size() > 1) {
        const auto oldest = sizes_.extract(sizes_.begin());
        has_trimmed_ = true;
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(audit_path(oldest.key())));
        KVSTORE_CO_TRY_OK(co_await env_.disk.remove(audit_path(oldest.key()) + ".tail"));
    }
    co_return Status();
}

async::Task<Result<AuditPage>> AuditLog::read(AuditQuery query) {
    AuditPage page;
    if (query.after >= durable_.count || sizes_.empty()) {
        co_return page;
    }
    const auto next = sizes_.upper_bound(std::max(query.after + 1, first()));
    const std::uint64_t last = next != sizes_.end() ? next->first - 1 : durable_.count;
    const std::string path = audit_path(std::prev(next)->first);
    page.next = last < durable_.count ? last : 0;
    KVSTORE_CO_TRY(const Bytes text, co_await env::read_file(&env_.disk, path, kAuditFileBytesMax));
    for (std::size_t at = 0, end = 0; (end = text.find('\n', at)) != Bytes::npos; at = end + 1) {
        const ByteView line = ByteView(text).substr(at, end - at);
        const std::uint64_t number = number_of_audit_line(line);
        if (number <= query.after || number > last) {
            continue;
        }
        query.after = number;  // a line that was appended with an earlier number is in no chain
        if (is_audit_line_of(line, query.user)) {
            page.lines.emplace_back(line);
        }
    }
    co_return page;
}

async::Task<Status> AuditLog::verify(AuditAnchor anchor) {
    const AuditMark written = durable_;
    const std::map<std::uint64_t, std::uint64_t> files = sizes_;
    if (anchor.end.count > written.count) {
        co_return breach("the log ends at line " + std::to_string(written.count) + ", but it had " +
                         std::to_string(anchor.end.count) + " lines");
    }
    // Files go by themselves only when the log is full.
    const bool is_full = size() + (2 * std::min(kAuditFileBytes, bytes_max_ / 4)) >= bytes_max_;
    if (!has_trimmed_ && anchor.first != 0 && first() > anchor.first &&
        (!is_full || first() > anchor.end.count)) {
        co_return breach("the lines " + std::to_string(anchor.first) + " to " +
                         std::to_string(first() - 1) + " are missing");
    }
    AuditMark end{.count = first() - 1};
    for (auto file = files.begin(); file != files.end(); ++file) {
        const auto next = std::next(file);
        const std::uint64_t last = next != files.end() ? next->first - 1 : written.count;
        const Status verified = co_await verify_file(file->first, last, &anchor.end, &end);
        if (file->first < first()) {
            end = {.count = last};  // it was trimmed meanwhile
        } else {
            KVSTORE_CO_TRY_OK(verified);
        }
    }
    if (!end.hash.empty() && end != written) {
        co_return breach("the log differs from what this node has written, at or before line " +
                         std::to_string(written.count));
    }
    co_return Status();
}

async::Task<Status> AuditLog::verify_file(std::uint64_t first,
                                          std::uint64_t last,
                                          const AuditMark* anchored,
                                          AuditMark* end) {
    const std::string path = audit_path(first);
    const bool is_closed = sizes_.contains(last + 1);
    const Result<Bytes> text = co_await env::read_file(&env_.disk, path, kAuditFileBytesMax);
    if (!text.ok()) {
        co_return text.status().code() == Code::kIoError
            ? text.status()
            : breach(path + " cannot be read: " + std::string(text.status().message()));
    }
    bool differs = false;
    ByteView rest = *text;
    const auto work = [&] {
        if (anchored->count >= first && anchored->count <= last) {
            rest = follow_audit_lines(rest, anchored->count, *end);
            differs = end->count == anchored->count && *end != *anchored;
        }
        rest = follow_audit_lines(rest, last, *end);
    };
    co_await env_.disk.run_blocking(work);
    if (differs) {
        co_return breach(path + ": the lines up to " + std::to_string(anchored->count) +
                         " differ from those reported to the cluster");
    }
    if (end->count < last) {
        co_return breach(path + ": line " + std::to_string(end->count + 1) +
                         " is missing, or it or the line before it was changed");
    }
    // Lines that are written meanwhile stand behind `last` too.
    const bool is_at_rest = is_closed || (end_.count == last && !may_be_torn_);
    if (!rest.empty() && is_at_rest) {
        co_return breach(path + ": this node did not write what follows line " +
                         std::to_string(last));
    }
    co_return Status();
}

}  // namespace kvstore::security
