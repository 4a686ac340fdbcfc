#include "sim/host.h"

#include "base/assert.h"
#include "sim/internal/process.h"
#include "sim/world.h"

namespace kvstore::sim {
namespace {

bool changes_something(DiskCall call) {
    return call != DiskCall::kOpen && call != DiskCall::kRead && call != DiskCall::kLook;
}

}  // namespace

Host::Host(World& world, std::string name, std::uint64_t index)
    : world_(world), name_(std::move(name)), index_(index) {}

// The home core ends first: it owns the components, which may use the other cores.
Host::~Host() {
    for (std::shared_ptr<internal::Process>& process : processes_) {
        process.reset();
    }
}

env::Env& Host::env(env::CoreId core) {
    KVSTORE_ASSERT(is_up());
    return processes_[core.value()]->env();
}

void Host::spawn(async::Task<void> task, env::CoreId core) {
    KVSTORE_ASSERT(is_up());
    processes_[core.value()]->scheduler().post(
        [task = std::move(task)]() mutable { async::spawn(std::move(task)); });
    processes_[core.value()]->schedule_turn_if_needed();
}

void Host::stall(env::CoreId core, Duration span) {
    KVSTORE_ASSERT(is_up());
    processes_[core.value()]->stall_until(world_.now() + span);
}

void Host::own_shared(std::shared_ptr<void> component) {
    KVSTORE_ASSERT(is_up());
    processes_.front()->own(std::move(component));
}

std::uint64_t Host::disk_changes() const {
    std::uint64_t total = 0;
    for (std::size_t i = 0; i < kDiskCallKinds; ++i) {
        total += changes_something(static_cast<DiskCall>(i)) ? disk_calls_[i] : 0U;
    }
    return total;
}

void Host::count_disk_call(DiskCall call) {
    ++disk_calls_[static_cast<std::size_t>(call)];
    if (changes_something(call) && crash_at_change_ > 0 && --crash_at_change_ == 0) {
        ++failed_disk_calls_;
        world_.timeline_.add(world_.now(), nullptr, [this, life = life_] {
            if (is_up() && life_ == life) {
                world_.crash(*this);
            }
        });
    }
}

void Host::wipe_disk() {
    KVSTORE_ASSERT(!is_up());
    names_ = internal::NameTree();
}

std::vector<std::string> Host::files() const {
    std::vector<std::string> paths;
    for (auto& [path, node] : names_.files()) {
        paths.push_back(path);
    }
    return paths;
}

Status Host::move_path(std::string_view from, std::string_view to) {
    KVSTORE_ASSERT(!is_up());
    KVSTORE_TRY(const internal::Place source, names_.place(from));
    KVSTORE_TRY(const internal::Place target, names_.place(to));
    if (names_.find(from) == nullptr) {
        return {Code::kNotFound, std::string(from) + ": no such file or folder"};
    }
    KVSTORE_ASSERT(names_.find(to) == nullptr);
    names_.rename(source, target);
    names_.settle();
    return {};
}

Status Host::remove_path(std::string_view path) {
    KVSTORE_ASSERT(!is_up());
    KVSTORE_TRY(const internal::Place place, names_.place(path));
    if (names_.find(path) == nullptr) {
        return {Code::kNotFound, std::string(path) + ": no such file or folder"};
    }
    names_.remove(place);
    names_.settle();
    return {};
}

DiskImage Host::disk_image() const {
    KVSTORE_ASSERT(!is_up());
    return std::make_shared<const internal::NameTree>(names_.copy());
}

void Host::restore_disk(const DiskImage& image) {
    KVSTORE_ASSERT(!is_up());
    names_ = image->copy();
}

Status Host::flip_bit(std::string_view path, std::uint64_t offset, unsigned bit) {
    const internal::NodeRef node = names_.find(path);
    if (node == nullptr || node->is_directory) {
        return {Code::kNotFound, std::string(path) + ": no such file"};
    }
    if (!node->content.flip_bit(offset, bit)) {
        return {Code::kOutOfRange, std::string(path) + ": ends before " + std::to_string(offset)};
    }
    return {};
}

Result<std::string> Host::flip_random_bit(std::string_view prefix) {
    std::uint64_t total = 0;
    for (const auto& [path, node] : names_.files()) {
        total += path.starts_with(prefix) ? node->content.size() : 0U;
    }
    if (total == 0) {
        return Status(Code::kNotFound, "no bytes in files below '" + std::string(prefix) + "'");
    }
    Random& random = world_.random();
    std::uint64_t at = random.below(total);
    const auto bit = static_cast<unsigned>(random.below(8));
    for (const auto& [path, node] : names_.files()) {
        const std::uint64_t size = path.starts_with(prefix) ? node->content.size() : 0U;
        if (at < size) {
            KVSTORE_TRY_OK(flip_bit(path, at, bit));
            return path + ":" + std::to_string(at) + ":" + std::to_string(bit);
        }
        at -= size;
    }
    return Status(Code::kInternal, "a file changed its size");
}

Result<Bytes> Host::durable_content(std::string_view path) const {
    const internal::NodeRef node = names_.find(path);
    if (node == nullptr || node->is_directory) {
        return Status(Code::kNotFound, std::string(path) + ": no such file");
    }
    return node->content.durable();
}

}  // namespace kvstore::sim
