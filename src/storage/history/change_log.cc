// The change log in memory and in the engine's rows. change_log_disk.cc writes its files, and
// change_log_read.cc reads them.
#include "storage/history/change_log.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/log.h"
#include "storage/history/catalog.h"
#include "storage/history/patch.h"
#include "storage/history/patch_chains.h"
#include "storage/history/read_cache.h"

namespace kvstore::storage {
namespace {

// A tail of this size becomes a block, before the next piece.
std::size_t full_tail_bytes(std::uint64_t flush_bytes) {
    return flush_bytes / 4;
}

// With room for the piece that fills it.
std::size_t block_capacity(std::uint64_t flush_bytes) {
    return full_tail_bytes(flush_bytes) * 3 / 2;
}

}  // namespace

ChangeLog::ChangeLog(env::Env& env,
                     Engine& engine,
                     const std::string& engine_directory,
                     HistoryOptions options)
    : env_(env),
      engine_(engine),
      directory_(engine_directory + "/history"),
      options_(options),
      file_bytes_(options.file_bytes),
      flush_bytes_(options.flush_bytes),
      backlog_bytes_max_(options.tail_bytes_max),
      progress_(env.scheduler),
      indexing_(env.scheduler, 1),
      cache_(std::make_shared<history::ReadCache>(options.read_cache_bytes)),
      gate_(env.scheduler) {
    spare_blocks_.set_sizes(block_capacity(flush_bytes_), options.tail_bytes_max);
}

ChangeLog::~ChangeLog() = default;

async::Task<void> ChangeLog::close() {
    co_await gate_.close();
}

// ---- appending ----

// Zeroing the room in steps costs less than an append for each part of each entry.
void ChangeLog::make_room(std::size_t bytes) {
    constexpr std::size_t kStepBytesMin = 256;
    constexpr std::size_t kStepBytesMax = 2000;
    const std::size_t step =
        std::max(bytes - room_, std::clamp<std::size_t>(open_->size, kStepBytesMin, kStepBytesMax));
    open_file_->tail.append(step, '\0');
    room_ += step;
}

history::PatchChains& ChangeLog::chains() {
    if (chains_ == nullptr) {
        chains_ = std::make_unique<history::PatchChains>(options_, open_file_->salt);
    }
    return *chains_;
}

void ChangeLog::put_large(const history::Entry& entry) {
    Bytes& tail = open_file_->tail;
    const std::size_t begin = tail.size() - std::exchange(room_, 0);
    tail.resize(begin);
    history::put_entry(tail, open_base_, entry);
    open_->size += tail.size() - begin;
    if (open_->size >= options_.piece_bytes) {
        seal_piece();
    }
}

void ChangeLog::append_large(history::Entry entry) {
    if (admit(entry)) {
        chains().begin(entry, open_->offset + open_->size);
        put_large(entry);
    }
}

void ChangeLog::append_patch(history::Entry entry, std::size_t body_size, Splices splices) {
    KVSTORE_ASSERT(body_size >= options_.patched_bytes_min);
    KVSTORE_ASSERT(body_size <= entry.replaced.size());
    if (!admit(entry)) {
        return;
    }
    const std::uint64_t offset = open_->offset + open_->size;
    const std::optional<Revision> base =
        entry.holds_replaced ? std::nullopt : chains().extend(entry, splices, offset);
    if (!base) {
        chains().begin(entry, offset);
    }
    const std::uint64_t base_age = entry.revision.value() - base.value_or(entry.revision).value();
    Bytes patch = std::move(patch_);
    patch.clear();
    history::put_patch(patch, base_age, body_size, entry.head, splices);
    entry.head = patch;
    entry.tail = {};
    entry.is_patch = true;
    entry.holds_replaced = !base;
    put_large(entry);
    patch_ = patch.capacity() <= options_.span_bytes ? std::move(patch) : Bytes();
}

void ChangeLog::open_piece(std::uint64_t time_ms) {
    // A command may write no row, and its changes must still not be stored before its commit.
    engine_.open_batch();
    // A file that the floor has reached takes no more, or a quiet shard would keep it for days.
    if (files_.empty() || files_.back()->size >= file_bytes_ || files_.back()->base < floor_) {
        auto file = std::make_shared<history::ChangeFile>();
        file->number = next_file_++;
        file->salt = env_.entropy.next();
        file->base = file->last = last_;
        file->path = directory_ + "/" + history::change_file_name(file->number);
        if (!files_.empty() && files_.back()->size >= file_bytes_) {
            file->tail = spare_blocks_.take();
        }
        files_.push_back(std::move(file));
        chains_.reset();
        has_news_ = true;
    }
    reference_floor_ = files_[files_.size() - std::min<std::size_t>(files_.size(), 2)]->base;
    last_ms_ = std::max(last_ms_, time_ms);
    open_base_ = {.revision = last_, .time_ms = last_ms_};
    open_file_ = files_.back().get();
    if (open_file_->tail.size() > full_tail_bytes(flush_bytes_)) {
        open_file_->blocks.push_back(
            {.offset = open_file_->tail_offset(),
             .bytes = std::exchange(open_file_->tail, spare_blocks_.take())});
    }
    open_.emplace().offset = open_file_->size;
    open_->size = history::kPieceHeaderSize;
    history::begin_piece(open_file_->tail, open_base_);
}

void ChangeLog::seal_piece() {
    if (!open_) {
        return;
    }
    history::ChangeFile& file = *std::exchange(open_file_, nullptr);
    const std::size_t begin = file.size - file.tail_offset();
    file.tail.resize(file.tail.size() - std::exchange(room_, 0));
    KVSTORE_ASSERT(open_->size == file.tail.size() - begin);
    history::seal_piece(file.tail, begin, {.salt = file.salt, .offset = file.size});
    add_piece(file, *std::exchange(open_, std::nullopt));
}

void ChangeLog::add_piece(history::ChangeFile& file, const history::Span& piece) {
    KVSTORE_ASSERT(piece.offset == file.size);
    history::add_to_spans(file.spans, piece, options_.span_bytes);
    file.size += piece.size;
    file.last = std::max(file.last, piece.last);
    file.first_ms = file.first_ms != 0 ? file.first_ms : piece.first_ms;
    pieces_.push_back({.file = &file, .offset = piece.offset, .size = piece.size});
    tail_bytes_ += piece.size;
}

bool ChangeLog::erase_settled_rows() {
    const std::uint64_t first = stored_from_;
    for (; stored_from_ < std::min(first_piece_, stored_end_); ++stored_from_) {
        history::make_piece_key(stored_from_, row_key_);
        engine_.erase(Table::kMeta, row_key_);
    }
    return stored_from_ != first;
}

void ChangeLog::store() {
    seal_piece();
    erase_settled_rows();
    stored_from_ = first_piece_;
    stored_end_ = std::max(stored_end_, first_piece_);
    for (; stored_end_ < first_piece_ + pieces_.size(); ++stored_end_) {
        const TailPiece& piece = pieces_[stored_end_ - first_piece_];
        Bytes head;
        put_varint(head, piece.file->number);
        history::make_piece_key(stored_end_, row_key_);
        engine_.put(Table::kMeta,
                    row_key_,
                    head,
                    piece.file->unwritten_from(piece.offset).substr(0, piece.size));
    }
    if (std::exchange(has_news_, false)) {
        history::Catalog catalog{.floor = floor_,
                                 .next_file = next_file_,
                                 .first_piece = first_piece_,
                                 .floor_ms = floor_ms_,
                                 .last_ms = last_ms_,
                                 .files = {}};
        for (const FilePtr& file : files_) {
            catalog.files.push_back(*file);
        }
        engine_.put(Table::kMeta, history::kCatalogKey, history::encode_catalog(catalog));
    }
}

void ChangeLog::end_piece() {
    seal_piece();
    if (is_failing_ && tail_bytes_ > options_.tail_bytes_max) {
        log_warning("history is discarded, because its files cannot be written",
                    {{"directory", directory_}, {"up to revision", last_.value()}});
        give_up_to(last_);
    }
    if (!is_failing_ && (tail_bytes_ >= flush_bytes_ || !doomed_.empty())) {
        start_writing();
    }
}

// ---- letting go ----

void ChangeLog::give_up_to(Revision floor) {
    seal_piece();
    floor_ms_ = floor > floor_ ? last_ms_ : floor_ms_;
    floor_ = std::max(floor_, floor);
    last_ = std::max(last_, floor_);
    has_news_ = true;
    // The file behind it may name its changes.
    while (!files_.empty() && files_[files_.size() > 1 ? 1 : 0]->last <= floor_) {
        FilePtr file = std::move(files_.front());
        files_.pop_front();
        if (files_.empty()) {
            chains_.reset();
        }
        file->is_removed = true;
        cache_->forget(file->number);
        drop_settled_pieces();
        if (has_directory_ || is_writing_ || is_failing_ || file->durable_size > 0) {
            doomed_.push_back(std::move(file));
        }
    }
}

void ChangeLog::give_up_file(const history::ChangeFile& file) {
    const auto behind = std::ranges::upper_bound(
        files_, file.number, {}, [](const FilePtr& other) { return other->number; });
    if (file.first_ms != 0) {
        lost_times_.emplace_back(file.base, file.first_ms);
    }
    constexpr std::size_t kLostTimesMax = 4096;
    if (lost_times_.size() > kLostTimesMax) {
        // Every second one goes, so that they reach as far back as before.
        for (std::size_t kept = 0; 2 * kept <= kLostTimesMax; ++kept) {
            lost_times_[kept] = lost_times_[2 * kept];
        }
        lost_times_.resize((kLostTimesMax / 2) + 1);
    }
    give_up_to(behind != files_.end() ? (*behind)->last : last_);
}

void ChangeLog::ask_to_keep(Revision revision, Duration span) {
    constexpr std::size_t kWishesMax = 1024;
    wishes_[revision] = env_.clock.now() + span;
    if (wishes_.size() > kWishesMax) {
        wishes_.erase(std::prev(wishes_.end()));
    }
}

std::optional<Revision> ChangeLog::oldest_wish() {
    std::erase_if(wishes_, [this](const auto& wish) { return wish.second <= env_.clock.now(); });
    return wishes_.empty() ? std::nullopt : std::optional(wishes_.begin()->first);
}

void ChangeLog::limit_file_bytes(std::uint64_t bytes) {
    file_bytes_ = std::min(options_.file_bytes, std::max(bytes, options_.piece_bytes));
}

void ChangeLog::limit_memory(std::uint64_t bytes) {
    constexpr std::uint64_t kFlushesBehindMax = 16;
    // A backlog above this size is kept in proportion to `bytes`, since no budget counts it.
    constexpr std::uint64_t kSmallBacklogBytes = 16U << 20U;
    bytes = std::max(bytes, options_.span_bytes);
    flush_bytes_ = std::min(options_.flush_bytes, bytes);
    spare_blocks_.set_sizes(block_capacity(flush_bytes_), std::min(options_.tail_bytes_max, bytes));
    cache_->set_limit(std::min(options_.read_cache_bytes, bytes));
    backlog_bytes_max_ = std::min(
        {options_.tail_bytes_max, kFlushesBehindMax * bytes, std::max(bytes, kSmallBacklogBytes)});
}

void ChangeLog::give_up_oldest_file() {
    if (!files_.empty()) {
        give_up_file(*files_.front());
        start_writing();
    }
}

void ChangeLog::drop_settled_pieces() {
    while (!pieces_.empty()) {
        const TailPiece& piece = pieces_.front();
        if (!piece.file->is_removed && piece.offset >= piece.file->durable_size) {
            break;
        }
        tail_bytes_ -= piece.size;
        pieces_.pop_front();
        ++first_piece_;
        has_news_ = true;
    }
}

bool ChangeLog::has_files_before(std::uint64_t number) const {
    return may_have_strays_ || (!doomed_.empty() && doomed_.front()->number < number) ||
           (!files_.empty() && files_.front()->number < number);
}

std::uint64_t ChangeLog::size_bytes() const {
    std::uint64_t bytes = 0;
    for (const FilePtr& file : files_) {
        bytes += file->compressed_size != 0 ? file->compressed_size : file->size;
    }
    return bytes;
}

std::uint64_t ChangeLog::memory_bytes() const {
    std::uint64_t bytes = cache_->memory_bytes() + spare_blocks_.memory_bytes();
    bytes += chains_ != nullptr ? chains_->memory_bytes() : 0;
    for (const FilePtr& file : files_) {
        bytes += file->tail.capacity() + (file->spans.capacity() * sizeof(history::Span));
        for (const history::ChangeFile::Block& block : file->blocks) {
            bytes += block.bytes.capacity();
        }
    }
    return bytes;
}

// ---- the start ----

async::Task<Status> ChangeLog::recover() {
    KVSTORE_ASSERT(files_.empty());
    KVSTORE_CO_TRY(const auto stored,
                   co_await engine_.load(Table::kMeta, Bytes(history::kCatalogKey)));
    KVSTORE_CO_TRY(const history::Catalog catalog,
                   stored ? history::decode_catalog(*stored) : history::Catalog());
    last_ = floor_ = catalog.floor;
    floor_ms_ = catalog.floor_ms;
    last_ms_ = catalog.last_ms;
    next_file_ = catalog.next_file;
    stored_from_ = stored_end_ = first_piece_ = catalog.first_piece;
    for (const history::FileFacts& facts : catalog.files) {
        auto file = std::make_shared<history::ChangeFile>();
        static_cast<history::FileFacts&>(*file) = facts;
        file->path = directory_ + "/" + history::change_file_name(facts.number);
        file->size = facts.durable_size;
        files_.push_back(std::move(file));
    }
    for (; !files_.empty(); ++stored_end_) {
        history::make_piece_key(stored_end_, row_key_);
        KVSTORE_CO_TRY(const auto row, co_await engine_.load(Table::kMeta, row_key_));
        if (!row) {
            last_ = std::max(last_, files_.back()->last);
            break;
        }
        KVSTORE_CO_TRY_OK(restore_piece(*row));
    }
    const Result<bool> exists = co_await env_.disk.exists(directory_);
    may_have_strays_ = !exists.ok() || *exists;
    co_return co_await check_files();
}

Status ChangeLog::restore_piece(ByteView row) {
    Decoder from(row);
    const auto found =
        std::ranges::find(files_, from.varint(), [](const FilePtr& file) { return file->number; });
    const bool is_in_order = found != files_.end() &&
                             (pieces_.empty() || pieces_.back().file->number <= (*found)->number);
    if (!from.ok() || !is_in_order) {
        return {Code::kCorruption, "a history block refers to a file that is not in the catalog"};
    }
    history::ChangeFile& file = **found;
    history::Span piece;
    piece.offset = file.size;
    piece.size = from.rest().size();
    history::EntryVisitor note = [&](std::uint64_t /*offset*/, const history::Entry& entry) {
        piece.note(entry);
        last_ms_ = std::max(last_ms_, entry.time_ms);
    };
    const Status visited =
        history::visit_pieces(from.rest(), {.salt = file.salt, .offset = file.size}, note);
    if (!visited.ok()) {
        return visited.with_context("the engine's copy of " + file.path);
    }
    file.tail.append(from.rest());
    add_piece(file, piece);
    return {};
}

}  // namespace kvstore::storage
