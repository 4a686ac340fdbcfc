// Bugs planted on purpose, one at a time, to prove that the tests and the simulator catch them.
//
// Only builds with KVSTORE_PLANTED_BUGS (`checked` and the sanitizers) can plant a bug. Elsewhere
// planted_bug() is a constant false, and the compiler drops the wrong branch.
//
//     if (!planted_bug(bugs::kWalSkipSync)) {
//         KVSTORE_CO_TRY_OK(co_await file->sync());
//     }
//
// Adding one: a constant in the module's planted_bugs.h, the branch, and a test that plants it.
// tools/check_planted_bugs.py requires all three.
#pragma once

#include <cstdint>
#include <string_view>

namespace kvstore {

// One bug, identified by its name.
class PlantedBug {
public:
    // Requires: `name` outlives the object.
    constexpr explicit PlantedBug(std::string_view name) noexcept : name_(name) {
        for (const char letter : name) {
            id_ = (id_ ^ static_cast<std::uint8_t>(letter)) * 0x100000001b3;
        }
    }

    // In kebab case, such as "wal-skip-sync", for reports and the command line.
    [[nodiscard]] constexpr std::string_view name() const noexcept { return name_; }
    // The name's FNV-1a hash, which fits into an atomic variable.
    [[nodiscard]] constexpr std::uint64_t id() const noexcept { return id_; }

    friend constexpr bool operator==(const PlantedBug&, const PlantedBug&) = default;

private:
    std::string_view name_;
    std::uint64_t id_ = 0xcbf29ce484222325;
};

#ifdef KVSTORE_PLANTED_BUGS

// Plants `bug` in place of the one before.
void plant_bug(const PlantedBug& bug) noexcept;
[[nodiscard]] bool planted_bug(const PlantedBug& bug) noexcept;

// Plants a bug for the length of a scope.
class ScopedPlantedBug {
public:
    explicit ScopedPlantedBug(const PlantedBug& bug) noexcept { plant_bug(bug); }
    ScopedPlantedBug(const ScopedPlantedBug&) = delete;
    ScopedPlantedBug& operator=(const ScopedPlantedBug&) = delete;
    ~ScopedPlantedBug() { plant_bug(PlantedBug("")); }
};

#else

[[nodiscard]] constexpr bool planted_bug(const PlantedBug&) noexcept {
    return false;
}

#endif

}  // namespace kvstore
